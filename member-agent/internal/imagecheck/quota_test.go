package imagecheck

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
)

// The registry behaves as Harbor's proxy cache does for a cold blob, counts pulls as Docker Hub does, and pages its referrers.
func TestACacheWithAQuotaAndPagedReferrers(t *testing.T) {
	const repository = "/v2/hub/app/"
	content, digestOf := map[string]string{}, func(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }
	add := func(directory, text string) string {
		content[directory+digestOf(text)] = text
		return fmt.Sprintf(`{"digest": %q, "size": %d, "mediaType": %q}`, digestOf(text), len(text), envelopeType)
	}
	image := fmt.Sprintf(`{"config": %s, "layers": [%s]}`, add(repository+"blobs/", "{}"), add(repository+"blobs/", "layer"))
	content[repository+"manifests/1"] = image
	referrers := "/v2/hub/signatures/referrers/" + digestOf(image)
	for _, page := range []string{"", "?last=1"} {
		scan := add("/v2/hub/signatures/blobs/", fmt.Sprintf(`{"payloadType": "page %s"}`, page))
		content[referrers+page] = `{"manifests": [` + add("/v2/hub/signatures/manifests/", `{"layers": [`+scan+`]}`) + `]}`
	}
	var pulls, requests atomic.Int32
	var exhausted atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		text, found := content[r.RequestURI]
		switch {
		case r.URL.Path == "/v2/":
			return
		case exhausted.Load():
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		case !found, r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/blobs/"):
			http.NotFound(w, r)
			return
		case r.RequestURI == referrers:
			w.Header().Set("Link", "<"+referrers+`?last=1>; rel="next"`)
		case r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, repository+"manifests/"):
			pulls.Add(1)
		}
		w.Header().Set("Docker-Content-Digest", digestOf(text))
		fmt.Fprint(w, text)
	}))
	defer server.Close()
	checker := New(fake.NewClientset(), nil)
	request := images.Request{Namespace: "pay", Image: "a.test/app:1", RepositoryPrefix: "hub",
		Registry: v1alpha1.ImageRegistry{Host: server.Listener.Addr().String(), Protocol: "HTTP", SignatureRepository: "signatures"}}
	for range 3 {
		if r := checker.respond(t.Context(), request); r.State != v1alpha1.ImageAvailable || pulls.Load() != 1 {
			t.Fatalf("got %+v after %d pulls", r, pulls.Load())
		}
	}
	request.Evidence = true
	if r := checker.respond(t.Context(), request); r.Evidence == nil || len(r.Evidence.Envelopes) != 2 {
		t.Fatalf("want the scans of both pages, got %+v", r)
	}
	exhausted.Store(true)
	first, sent := checker.respond(t.Context(), request), requests.Load()
	if second := checker.respond(t.Context(), request); first.State != v1alpha1.ImageUnknown || second != first || requests.Load() != sent {
		t.Errorf("after a 429, the agent sent %d requests, and answered %+v and %+v", requests.Load()-sent, first, second)
	}
}
