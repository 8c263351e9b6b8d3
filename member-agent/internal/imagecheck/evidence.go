package imagecheck

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	ociv1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

const (
	simpleSigningType   = "application/vnd.dev.cosign.simplesigning.v1+json"
	envelopeType        = "application/vnd.dsse.envelope.v1+json"
	bundleType          = "application/vnd.dev.sigstore.bundle.v0.3+json"
	signatureAnnotation = "dev.cosignproject.cosign/signature"
	maxReferrerPages    = 100
)

var nextLink = regexp.MustCompile(`<([^>]*)>[^,<]*;\s*(?i:rel="?next"?)`)

// evidence reads an image's signatures and attestations. It skips malformed ones, which could not be verified anyway.
func (r *repository) evidence(ctx context.Context, digest string) (*cosign.Evidence, error) {
	layers, err := r.attachedLayers(ctx, digest)
	if err != nil {
		return nil, err
	}
	found, budget := &cosign.Evidence{}, int64(images.MaxEvidenceBytes)
	for _, layer := range layers {
		if layer.MediaType != simpleSigningType && layer.MediaType != envelopeType && layer.MediaType != bundleType {
			continue
		}
		if layer.Size > budget {
			return nil, fmt.Errorf("the image's signatures and attestations exceed %d MiB. Delete the outdated ones", images.MaxEvidenceBytes>>20)
		}
		body, err := r.request(ctx, http.MethodGet, "blobs/"+layer.Digest.String(), layer.Size)
		if err != nil {
			return nil, describeMissing(err, "the signature or attestation "+layer.Digest.String())
		}
		budget -= int64(len(body))
		var bundle struct{ DSSEEnvelope cosign.Envelope }
		switch {
		case layer.MediaType == simpleSigningType:
			if signature, err := base64.StdEncoding.DecodeString(layer.Annotations[signatureAnnotation]); err == nil {
				found.Signatures = append(found.Signatures, cosign.Signature{Payload: body, Signature: signature})
			}
		case layer.MediaType == envelopeType && json.Unmarshal(body, &bundle.DSSEEnvelope) == nil,
			layer.MediaType == bundleType && json.Unmarshal(body, &bundle) == nil:
			found.Envelopes = append(found.Envelopes, bundle.DSSEEnvelope)
		}
	}
	return found, nil
}

// attachedLayers covers the tags that cosign 2 writes, and the OCI referrers that cosign 3 writes.
func (r *repository) attachedLayers(ctx context.Context, digest string) (layers []ociv1.Descriptor, _ error) {
	referrers, err := r.referrers(ctx, digest)
	if err != nil && !isMissing(err) {
		return nil, err
	}
	identifiers := []string{tagFor(digest) + ".sig", tagFor(digest) + ".att"}
	for _, referrer := range referrers.Manifests {
		identifiers = append(identifiers, referrer.Digest.String())
	}
	for _, identifier := range identifiers {
		m, err := r.manifest(ctx, identifier)
		if err != nil && !isMissing(err) {
			return nil, err
		}
		layers = append(layers, m.Layers...)
	}
	return layers, nil
}

// referrers reads all pages, because any of them may have the newest scan. It falls back to the referrers tag for a
// registry without the referrers API.
func (r *repository) referrers(ctx context.Context, digest string) (index manifest, _ error) {
	next, err := url.Parse(r.url + "referrers/" + digest)
	for number := 0; err == nil && number < maxReferrerPages; number++ {
		var header http.Header
		var body []byte
		var page manifest
		header, body, err = r.send(ctx, http.MethodGet, next.String(), maxManifestBytes)
		if number == 0 && hasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotAcceptable) {
			return r.manifest(ctx, tagFor(digest))
		}
		if err := cmp.Or(err, json.Unmarshal(body, &page)); err != nil {
			return index, err
		}
		index.Manifests = append(index.Manifests, page.Manifests...)
		link := nextLink.FindStringSubmatch(strings.Join(header.Values("Link"), ","))
		if link == nil {
			return index, nil
		}
		next, err = next.Parse(link[1])
	}
	return index, cmp.Or(err, fmt.Errorf("the image has more than %d pages of referrers. Delete the outdated ones", maxReferrerPages))
}

func tagFor(digest string) string { return strings.Replace(digest, ":", "-", 1) }
