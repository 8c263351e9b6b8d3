// Package promquery queries a Prometheus in a member cluster, through the Service proxy of the cluster's API server.
package promquery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	prometheus "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ErrTooLarge means that a response has exceeded Server.MaxBytes.
var ErrTooLarge = errors.New("the response is too large")

// ResponseError is an answer of the Service without a result. Its text continues a sentence whose subject is Prometheus.
// It quotes only Prometheus's own errors, because the Service may be something else that the user must not read.
type ResponseError string

func (e ResponseError) Error() string { return string(e) }

// Server is the Service of a Prometheus.
type Server struct {
	// APIServer is the URL of the cluster's API server, and Transport authenticates to it.
	APIServer string
	Transport http.RoundTripper

	Namespace, Service string
	Port               int32
	MaxBytes           int64
}

// Query evaluates an instant query. An error other than ErrTooLarge or a ResponseError means that the Service was not reached.
func (s Server) Query(ctx context.Context, query string) (model.Value, []string, error) {
	base, err := url.Parse(fmt.Sprintf("%s/api/v1/namespaces/%s/services/%s:%d/proxy", s.APIServer, s.Namespace, s.Service, s.Port))
	if err != nil {
		return nil, nil, err
	}
	client := &proxyClient{server: s, base: base}
	value, warnings, _, err := prometheus.NewAPI(client).Query(ctx, query, time.Time{})
	if err == nil || client.status == 0 {
		return value, warnings, err
	}
	if e, ok := errors.AsType[*prometheus.Error](err); ok && (e.Type == prometheus.ErrBadData || e.Type == "execution") {
		return nil, nil, ResponseError(fmt.Sprintf("rejected the query with the error %q", e.Msg))
	}
	return nil, nil, ResponseError(fmt.Sprintf("returned HTTP status %d without a query result. Check the Service and its port", client.status))
}

// proxyClient is the HTTP client of one query.
type proxyClient struct {
	server Server
	base   *url.URL
	// status is that of the Service's response, or 0 if there is none.
	status int
}

func (c *proxyClient) URL(endpoint string, _ map[string]string) *url.URL {
	return c.base.JoinPath(endpoint)
}

// Do sends the query with GET, which is all that the agent may send through the proxy. It follows no redirect, with which
// a pod could send the agent's permissions to another path or cluster.
func (c *proxyClient) Do(ctx context.Context, request *http.Request) (*http.Response, []byte, error) {
	if err := request.ParseForm(); err != nil {
		return nil, nil, err
	}
	address, _, _ := strings.Cut(request.URL.String(), "?")
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"?"+request.Form.Encode(), nil)
	if err != nil {
		return nil, nil, err
	}
	response, err := c.server.Transport.RoundTrip(get)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, c.server.MaxBytes+1))
	var status metav1.Status
	switch {
	case err != nil:
		return nil, nil, err
	case int64(len(body)) > c.server.MaxBytes:
		return nil, nil, fmt.Errorf("%w: the limit is %d MiB", ErrTooLarge, c.server.MaxBytes>>20)
	case response.StatusCode != http.StatusOK && json.Unmarshal(body, &status) == nil && status.Kind == "Status" && status.APIVersion == "v1":
		return nil, nil, errors.New(status.Message) // The API server or the agent has answered.
	}
	c.status = response.StatusCode
	return response, body, nil
}
