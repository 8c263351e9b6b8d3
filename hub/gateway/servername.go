package gateway

import (
	"errors"
	"net/http"
	"strings"

	"tripod.dev/tripod/hub/api/endpoint"
)

var errDroppedApplication = errors.New("the request path must begin with the application's prefix, as in /applications/NAMESPACE/NAME/api. " +
	"Write the full path, because kubectl --raw does not add the prefix before version 1.36")

// inPlace returns the request for the place that its connection was made to. A
// context names its place by the path of its address and by the name of its server;
// where the client dropped the path, the name still says it, and nothing that was meant
// for a cluster is done in the hub.
func inPlace(r *http.Request) (*http.Request, error) {
	if r.TLS == nil {
		return r, nil
	}
	place, whole := endpoint.PlaceOf(r.TLS.ServerName)
	switch rest, found := strings.CutPrefix(r.URL.Path, place); {
	case found && (place == "" || rest == "" || rest[0] == '/'):
		return r, nil
	case !whole:
		return r, errDroppedApplication
	}
	url := *r.URL
	url.Path = place + url.Path
	if url.RawPath != "" {
		url.RawPath = place + url.RawPath
	}
	return withURL(r, &url), nil
}
