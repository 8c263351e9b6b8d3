package hub

import (
	"net/http"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/placement/podsecurity"
	standbycontroller "tripod.dev/tripod/standby/controller"
)

// newStandbyController writes to clusters with their agents' permissions. hub/access has authorized
// the authors of the applications.
func newStandbyController(m component.Member) (component.Controller, error) {
	controller, err := standbycontroller.New(standbycontroller.Config{
		Hub: m.Client, Catalog: m.Catalog, Feed: m.Feed, WriteStatus: m.WriteStatus, IsCurrent: m.IsCurrent,
		Reach: func(cluster string) (*rest.Config, *http.Client, error) {
			config := m.Clusters.RESTConfig(cluster)
			return config, &http.Client{Transport: config.Transport}, nil
		},
		Admit: podsecurity.Check, Registerer: m.Metrics, Log: m.Log,
	})
	if err != nil {
		return nil, err
	}
	return controller.Run, nil
}
