// Package clustercache owns a hub member's connections to the API servers of its clusters. Requests
// go through the agent's tunnel without credentials, so they have the agent's own permissions.
// Users' requests take another way: hub/gateway.
package clustercache

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// Cache keeps a pool of connections for each cluster. An unused pool empties itself, so a cluster
// that leaves needs no clean-up. Cache is safe for concurrent use.
type Cache struct{ transport *http.Transport }

// New connects to nothing. dial opens a stream through a cluster's tunnel.
func New(dial func(ctx context.Context, cluster string) (net.Conn, error)) *Cache {
	return &Cache{&http.Transport{
		MaxIdleConnsPerHost: 8, IdleConnTimeout: time.Minute,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			cluster, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return dial(ctx, cluster)
		},
	}}
}

// RESTConfig returns a new configuration for a cluster, without a client-side rate limit. Clients
// that are created from it share the pool, and need not be closed.
func (c *Cache) RESTConfig(cluster string) *rest.Config {
	// The wrapper keeps one client from closing the idle connections of all others.
	return &rest.Config{Host: "http://" + cluster, Transport: struct{ http.RoundTripper }{c.transport}, QPS: -1, WarningHandler: rest.NoWarnings{}}
}

// Clientset returns a client of a cluster's built-in kinds.
func (c *Cache) Clientset(cluster string) (kubernetes.Interface, error) {
	clientset, err := kubernetes.NewForConfig(c.RESTConfig(cluster))
	if err != nil {
		return nil, fmt.Errorf("cannot create a client for cluster %s: %w", cluster, err)
	}
	return clientset, nil
}

// Close closes the idle connections.
func (c *Cache) Close() { c.transport.CloseIdleConnections() }
