package hubclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"k8s.io/client-go/rest"
)

// bearer shows the kubeconfig's token with each gRPC call, also one that a login
// program makes.
type bearer struct{ config *rest.Config }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	var header string
	catch := caught(func(r *http.Request) { header = r.Header.Get("Authorization") })
	through, err := rest.HTTPWrappersForConfig(b.config, catch)
	if err != nil {
		return nil, fmt.Errorf("cannot load the credentials in the kubeconfig: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://hub/", nil)
	if err != nil {
		return nil, err
	}
	response, err := through.RoundTrip(request)
	if err == nil {
		_ = response.Body.Close() // there is none
	}
	if err != nil && !errors.Is(err, errCaught) {
		return nil, fmt.Errorf("cannot log in to the hub: %w", err)
	}
	if header == "" {
		return nil, nil
	}
	return map[string]string{"authorization": header}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (bearer) RequireTransportSecurity() bool { return true }

// caught is a transport that only looks.
type caught func(*http.Request)

var errCaught = errors.New("internal error: this request only collects credentials and is never sent")

func (c caught) RoundTrip(r *http.Request) (*http.Response, error) {
	c(r)
	return nil, errCaught
}
