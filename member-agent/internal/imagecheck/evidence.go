package imagecheck

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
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
)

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

// referrers falls back to the referrers tag for a registry without the referrers API.
func (r *repository) referrers(ctx context.Context, digest string) (index manifest, _ error) {
	body, err := r.request(ctx, http.MethodGet, "referrers/"+digest, maxManifestBytes)
	if hasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotAcceptable) {
		return r.manifest(ctx, tagFor(digest))
	}
	if err == nil {
		err = json.Unmarshal(body, &index)
	}
	return index, err
}

func tagFor(digest string) string { return strings.Replace(digest, ":", "-", 1) }
