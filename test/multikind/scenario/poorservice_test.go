package scenario

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// startClientProber runs Prometheus' blackbox exporter on the host, where the lab's clients are, and configures the hub to use it.
func (f *Fleet) startClientProber(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(f.Lab.Centers()[0].Gateway.String(), "0"))
	noError(t, err)
	noError(t, listener.Close())
	config := filepath.Join(t.TempDir(), "blackbox.yml")
	noError(t, os.WriteFile(config, []byte("modules: {tcp_connect: {prober: tcp}}\n"), 0o600))
	exporter := exec.CommandContext(t.Context(), filepath.Join(f.config.BinDir, "prometheus-blackbox-exporter"),
		"--config.file", config, "--web.listen-address", listener.Addr().String())
	noError(t, exporter.Start())
	t.Cleanup(func() { _ = exporter.Wait() })
	f.configureHub(t, f.ledgerProbes()+fmt.Sprintf("clientProbers: [{name: host, url: 'http://%s'}]\n", listener.Addr()))
}

// ledgerProbes is the part of hub.yaml that allows probes of the ledger's database.
func (f *Fleet) ledgerProbes() string {
	probes := "probes:\n"
	for _, c := range f.Lab.Centers() {
		probes += fmt.Sprintf("- {cluster: %s, networks: [%s/32], ports: '%s'}\n", c.Name, c.Address, ledger.Port)
	}
	return probes
}

// servedBadly expects a health problem and no move after a fault, and a switchover once a policy asks for one.
func (b *Business) servedBadly(t *testing.T, inject func(primary string) fault.Fault, reason, policy string, limit time.Duration) {
	f, ctx := b.fleet, t.Context()
	primary, standby, before := f.pair(t)
	noError(t, f.LeadFrom(ctx, primary))
	f.inject(t, inject(primary))
	var app v1alpha1.Application
	api, err := f.API(primary)
	noError(t, err)
	noError(t, f.await(ctx, 90*time.Second, "the application reports "+reason, func(ctx context.Context) (string, error) {
		err := api.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: "ledger"}, &app)
		if err != nil || slices.ContainsFunc(app.Status.Health.Problems, func(p v1alpha1.HealthProblem) bool { return p.Reason == reason }) {
			return "", err
		}
		return fmt.Sprintf("%+v", app.Status.Health), nil
	}))
	if d, err := f.Dataset(ctx, primary); err != nil || d.Status.Epoch != before.Status.Epoch {
		t.Fatalf("the primary has moved without a policy, or its state is unknown: %v", err)
	}
	restore := fmt.Sprintf(`{"switchover":null,"holdSeconds":%d}`, app.Spec.Failover.HoldSeconds)
	t.Cleanup(func() { noError(t, f.setSpec(context.WithoutCancel(ctx), "application/ledger", "failover", restore)) })
	// The short hold lets the hub disregard the moves of earlier scenarios.
	noError(t, api.Patch(ctx, &app, client.RawPatch("application/merge-patch+json", []byte(`{"spec":{"failover":{"holdSeconds":30,"switchover":`+policy+`}}}`))))
	noError(t, f.awaitPromotion(ctx, roles{primary: primary, standby: standby}, limit))
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	noError(t, f.Repair(ctx))
	b.rejoins(t, primary, standby)
}

// The hub's leader is in the center that is cut off, so it reaches the prober only through another member.
func TestS177ClientsCannotReachThePrimarysCenter(t *testing.T) {
	f := fleet(t)
	f.startClientProber(t)
	business(t, f).servedBadly(t, func(primary string) fault.Fault {
		return fault.Fault{Kind: fault.Cut, Center: primary, Peer: fault.Outside}
	},
		"ClientsCutOff", `{"clientsCutOffSeconds":5}`, time.Minute)
}

func TestS178ThePrimarysDiskIsSlow(t *testing.T) {
	business(t, fleet(t)).servedBadly(t, func(primary string) fault.Fault { return fault.Fault{Kind: fault.SlowDisk, Center: primary} },
		"SlowDisk", `{"diskLatencyMilliseconds":25}`, 2*time.Minute) // the shutdown on a slow disk may itself take a minute
}
