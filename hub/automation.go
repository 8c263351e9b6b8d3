package hub

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/automation/entrance"
	"tripod.dev/tripod/failover/notice"
	"tripod.dev/tripod/hub/reach"
)

// openEntrance makes the API of docs/automation.md. The API server is bound when first used.
func (m *Member) openEntrance(ctx context.Context) (err error) {
	m.entrance, err = entrance.New(ctx, entrance.Config{
		Authenticate: func(r *http.Request) (*authenticator.Response, bool, error) {
			return m.apiserver.Authenticator().AuthenticateRequest(r)
		},
		Led:        func() bool { return m.store.Leadership().Leader != "" },
		Registerer: m.metrics,
		APIs:       componentAPIs(),
	})
	return err
}

// front is the first handler of every request to the API server's port.
func (m *Member) front(filters http.Handler) http.Handler {
	return m.console.Front(m.entrance.Front(m.routes.Front(filters)))
}

// newNotices makes the leader's sender of notices.
func (m *controllers) newNotices() (*notice.Sender, error) {
	api, err := kubernetes.NewForConfig(m.apiserver.Loopback())
	if err != nil {
		return nil, fmt.Errorf("cannot create the client for notifications: %w", err)
	}
	return notice.New(notice.Config{Hub: api, Runs: m.services.engine.Runs, Dialer: net.Dialer{Control: reach.Control(m.limits.Step)},
		Feed: m.apiserver.Feeds().Of, Registerer: m.metrics, Log: m.logger})
}
