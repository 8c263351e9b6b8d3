// Package removal holds the ways out of Tripod (docs/leaving.md). Each way reads what is there,
// and returns a refusal or the steps. Every step may be repeated, and the object that names the
// work goes last, so an interrupted removal is entered again.
package removal

import (
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
)

// Steps are the changes of one removal.
type Steps = procedure.Steps

// Hub is the hub's API, and its clusters' through the gateway, with the caller's own permissions.
type Hub struct {
	api    client.Client
	config *rest.Config
}

// NewHub asks nothing yet.
func NewHub(config *rest.Config) (*Hub, error) {
	api, err := procedure.NewClient(config)
	return &Hub{api, config}, err
}

// cluster returns a client for one cluster.
func (h *Hub) cluster(name string) (client.Client, error) {
	return procedure.NewClient(procedure.Gateway(h.config, name))
}
