package hub

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	failovercontroller "tripod.dev/tripod/failover/controller"
	"tripod.dev/tripod/placement/podsecurity"
	standbycontroller "tripod.dev/tripod/syncer/objects/controller"
)

// newStandby makes the leader's keeper of standby applications. It reaches clusters through their
// tunnels, with each agent's own rights; hub/access has judged the applications' authors.
func (m *Member) newStandby() (*standbycontroller.Controller, error) {
	api, err := client.New(m.apiserver.Loopback(), client.Options{Scheme: failovercontroller.Scheme()})
	if err != nil {
		return nil, fmt.Errorf("make the client of standby applications: %w", err)
	}
	return standbycontroller.New(standbycontroller.Config{
		Hub: api, Catalog: m.services.catalog, Feed: m.apiserver.Feeds().Of, WriteStatus: m.apiserver.Statuses().Update,
		Reach: func(cluster string) (*rest.Config, *http.Client, error) {
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return m.sessions.Dial(ctx, cluster) }
			config := &rest.Config{Host: "http://" + cluster, QPS: -1, WarningHandler: rest.NoWarnings{}}
			return config, &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8}}, nil
		},
		Admit: podsecurity.Check, Registerer: m.metrics, Log: m.logger,
	})
}
