package hub

import (
	"context"

	"tripod.dev/tripod/hub/console"
	"tripod.dev/tripod/hub/rpc"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// openConsole makes what docs/console.md describes. The API server is bound when first used.
func (m *Member) openConsole(context.Context) (err error) {
	m.console, err = console.New(console.Config{
		Settings: m.config.Console, AuthenticationConfigFile: m.config.AuthenticationConfigFile,
		Addresses: m.memberHosts, Pulse: m.pulse, Members: m.memberStatus, Audit: m.audit.Search,
		Certificates: m.memberCertificates, Log: m.logTail.String,
		Regions: func(ctx context.Context) (*hubv1.RegionStatus, error) { return m.regions.Status(ctx, "") },
	})
	return err
}

func (m *replica) memberHosts() (hosts []string) {
	for _, info := range m.store.Membership().List() {
		if info.Address != "" {
			hosts = append(hosts, info.Address)
		}
	}
	return hosts
}

func (m *endpoints) pulse() console.Pulse {
	leadership := m.store.Leadership()
	pulse := console.Pulse{Led: leadership.Leader != "", Term: leadership.Term}
	select {
	case <-m.apiserver.Ready():
		pulse.Serves = true
	default:
	}
	return pulse
}

// memberStatus is what `tripodctl hub status` shows, for a request that the API server has allowed.
func (m *controllers) memberStatus(ctx context.Context) (*hubv1.StatusResponse, error) {
	return m.authorizedAdmin().Status(ctx, &hubv1.StatusRequest{})
}

// memberCertificates is what `tripodctl hub certificates` shows, for a request that the API server has allowed.
func (m *controllers) memberCertificates(ctx context.Context) (*hubv1.CertificatesResponse, error) {
	return m.authorizedAdmin().Certificates(ctx, &hubv1.CertificatesRequest{})
}

func (m *controllers) authorizedAdmin() *rpc.Admin {
	return rpc.NewAdmin(rpc.Config{
		Self: m.config.Name, Port: RPCPort, PeerTLS: m.peerTLS, Store: m.standing(), Restored: m.newRestoreReview(),
		Authorizer: allowedAlready{}, Version: Version, Logger: m.logger, Certificates: m.certificates,
	})
}

type allowedAlready struct{}

func (allowedAlready) Authorize(context.Context, string) error { return nil }
