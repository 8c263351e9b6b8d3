package imagecontroller

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/internal/readiness/images"
)

// requestTimeout leaves an agent the time to report its own timeout.
const requestTimeout = images.CheckTimeout + 5*time.Second

var optionalDigest = regexp.MustCompile(`^(sha256:[0-9a-f]{64})?$`)

// post sends a request through an agent's tunnel. It follows no redirect, which could lead to another cluster.
func post(ctx context.Context, tunnel *rest.Config, r images.Request) (result images.Response, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	transport, err := rest.TransportFor(tunnel)
	if err != nil {
		return result, err
	}
	body, err := json.Marshal(r)
	if err != nil {
		return result, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, tunnel.Host+images.CheckPath, bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return result, fmt.Errorf("the hub cannot reach the agent: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return result, fmt.Errorf("the agent does not check images (HTTP status %d). Upgrade the agent", response.StatusCode)
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, 2*images.MaxEvidenceBytes)).Decode(&result); err != nil {
		return result, fmt.Errorf("the hub cannot read the agent's response: %w", err)
	}
	if !slices.Contains(worstFirst, result.State) || !optionalDigest.MatchString(result.Digest) {
		return result, fmt.Errorf("the hub does not understand the agent's state %q or digest %q. Upgrade the hub", result.State, result.Digest)
	}
	return result, nil
}
