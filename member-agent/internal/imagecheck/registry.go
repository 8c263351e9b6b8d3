package imagecheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	ociv1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// maxManifestBytes is the limit that the OCI distribution specification recommends.
	maxManifestBytes = 4 << 20
	manifestTypes    = types.OCIImageIndex + "," + types.OCIManifestSchema1 + "," + types.DockerManifestList + "," + types.DockerManifestSchema2
)

// allowlist refuses every request that the ImagePolicy does not allow, including redirects and token requests.
type allowlist struct {
	*http.Transport
	registry        name.Registry
	scheme          string
	additionalHosts []string
	quota           *quota
}

func newAllowlist(config v1alpha1.ImageRegistry, q *quota) (_ *allowlist, err error) {
	a := &allowlist{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment},
		scheme:    strings.ToLower(cmp.Or(config.Protocol, "HTTPS")), additionalHosts: config.AdditionalHosts, quota: q,
	}
	if config.CABundle != "" {
		a.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		a.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(config.CABundle)) // Admission has validated it.
	}
	options := []name.Option{name.StrictValidation}
	if a.scheme == "http" {
		options = append(options, name.Insecure)
	}
	a.registry, err = name.NewRegistry(config.Host, options...)
	return a, err
}

// RoundTrip implements http.RoundTripper.
func (a *allowlist) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case r.URL.Host == a.registry.RegistryStr():
		if r.URL.Scheme != a.scheme { // The library tries both protocols for a private address.
			return nil, fmt.Errorf("the ImagePolicy allows only %s", strings.ToUpper(a.scheme))
		}
	case !slices.Contains(a.additionalHosts, r.URL.Host):
		return nil, fmt.Errorf("the registry refers to host %s. An administrator can add it to additionalHosts in the ImagePolicy", r.URL.Host)
	case r.URL.Scheme != "https" && a.scheme == "https":
		return nil, fmt.Errorf("the registry refers to host %s without TLS. Configure it with an HTTPS address", r.URL.Host)
	}
	response, err := a.Transport.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusTooManyRequests {
		_ = response.Body.Close()
		return nil, throttledBy(response.Header, time.Now())
	}
	return response, err
}

// repository reads one repository with one credential.
type repository struct {
	client     *http.Client
	url        string
	credential authn.Authenticator
	quota      *quota
}

func (a *allowlist) open(ctx context.Context, path string, credential authn.Authenticator) (*repository, error) {
	authorized, err := transport.NewWithContext(ctx, a.registry, credential, a, []string{a.registry.Repo(path).Scope(transport.PullScope)})
	if err != nil {
		return nil, err
	}
	url := fmt.Sprintf("%s://%s/v2/%s/", a.scheme, a.registry.RegistryStr(), path)
	return &repository{client: &http.Client{Transport: authorized}, url: url, credential: credential, quota: a.quota}, nil
}

// send returns the headers and at most limit bytes. With a limit of 0, it reads no body. It fails with a
// *transport.Error for any status but 200.
func (r *repository) send(ctx context.Context, method, url string, limit int64) (http.Header, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, nil, err
	}
	request.Header.Set("Accept", string(manifestTypes))
	response, err := r.client.Do(request)
	if err != nil {
		return nil, nil, errors.Unwrap(err) // The *url.Error names a redirect's URL, which may contain a credential.
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, nil, &transport.Error{StatusCode: response.StatusCode}
	}
	if limit == 0 {
		return response.Header, nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, limit+1))
	if int64(len(body)) > limit {
		return nil, nil, fmt.Errorf("%s is larger than %d bytes", request.URL.Path, limit)
	}
	return response.Header, body, err
}

func (r *repository) request(ctx context.Context, method, path string, limit int64) ([]byte, error) {
	_, body, err := r.send(ctx, method, r.url+path, limit)
	return body, err
}

// manifestBody uses GET only for a manifest that the agent has not read before, or that HEAD does not identify.
func (r *repository) manifestBody(ctx context.Context, identifier string) ([]byte, error) {
	header, _, err := r.send(ctx, http.MethodHead, r.url+"manifests/"+identifier, 0)
	if _, answered := errors.AsType[*transport.Error](err); err != nil && !answered {
		return nil, err
	}
	if body, cached := r.quota.manifests.Get(header.Get("Docker-Content-Digest")); cached {
		return body.([]byte), nil
	}
	body, err := r.request(ctx, http.MethodGet, "manifests/"+identifier, maxManifestBytes)
	if err == nil && len(body) <= maxCachedBytes {
		r.quota.manifests.Add(digestOf(body), body, manifestTTL)
	}
	return body, err
}

func digestOf(body []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(body)) }

// manifest is an image manifest or an index.
type manifest struct {
	Config    ociv1.Descriptor
	Layers    []ociv1.Descriptor
	Manifests []ociv1.Descriptor
	digest    string
}

// manifest reads a manifest by tag or digest, and computes its digest from the content.
func (r *repository) manifest(ctx context.Context, identifier string) (manifest, error) {
	body, err := r.manifestBody(ctx, identifier)
	if err != nil {
		return manifest{}, describeMissing(err, "manifest "+identifier)
	}
	m := manifest{digest: digestOf(body)}
	if strings.Contains(identifier, ":") && identifier != m.digest {
		return manifest{}, missingError("the registry's manifest " + identifier + " is corrupt. Push the image again")
	}
	if err := json.Unmarshal(body, &m); err != nil {
		return manifest{}, fmt.Errorf("cannot read manifest %s: %w", identifier, err)
	}
	return m, nil
}

// missingError is a registry's definite answer that a pull would fail.
type missingError string

func (e missingError) Error() string { return string(e) }

func isMissing(err error) bool { return errors.As(err, new(missingError)) }

func describeMissing(err error, what string) error {
	if hasStatus(err, http.StatusNotFound) {
		return missingError("the registry does not have " + what + ". Push or replicate the image again")
	}
	return err
}

func hasStatus(err error, codes ...int) bool {
	var refusal *transport.Error
	return errors.As(err, &refusal) && slices.Contains(codes, refusal.StatusCode)
}

func isDenied(err error) bool { return hasStatus(err, http.StatusUnauthorized, http.StatusForbidden) }
