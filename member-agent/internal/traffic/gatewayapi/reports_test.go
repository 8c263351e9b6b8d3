package gatewayapi

import (
	"context"
	"syscall"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

func (f *fleet) testNewPeerAddress(t *testing.T) {
	must(t, f.north.pods[2].Signal(syscall.SIGSTOP))
	f.south.patchGateway(t, `[{op: add, path: /metadata/annotations, value: {tripod.dev/peer-addresses: "10.9.2.1:9444"}}]`)
	f.await(t, "api", f.north, "Pending NotServed")
	must(t, f.north.pods[2].Signal(syscall.SIGCONT))
	f.await(t, "api", f.north, proven)
	f.south.patchGateway(t, `[{op: remove, path: /metadata/annotations}]`)
	eventually(t, func() error { return equal(f.service("pay/api").RouteIn("south").Addresses[0], "10.9.2.200:9443") })
}

func (f *fleet) testMissingPermission(t *testing.T) {
	config := rest.CopyConfig(f.north.config)
	config.Impersonate.UserName = "agent-without-permissions"
	c, err := reconcile.NewCluster(config, "north", "default", func(string, time.Duration) {})
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	go c.Run(ctx)
	c.WaitStarted(ctx)
	if err := New().Apply(ctx, c.NewPass(f.service("pay/api"))); !apierrors.IsForbidden(err) {
		t.Errorf("got %v, want the API server's refusal", err)
	}
}
