package hub

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"

	"tripod.dev/tripod/hub/apiserver"
	"tripod.dev/tripod/hub/apiserver/filters"
	"tripod.dev/tripod/hub/gateway"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/hub/rpc"
	"tripod.dev/tripod/hub/session"
	"tripod.dev/tripod/hub/store/member"
	"tripod.dev/tripod/hub/view"
	"tripod.dev/tripod/internal/controller/kinds"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// openAPIServer makes the API server with the gateway among its handlers. The
// gateway dials through the sessions, which are opened later, and the view's
// handler asks the server's own authorizer: both are bound when first used.
func (m *Member) openAPIServer(ctx context.Context) (err error) {
	var fleet http.Handler
	if m.limits, err = m.reach(); err != nil {
		return err
	}
	m.routes, err = gateway.New(gateway.Config{
		Dialer:       dialer(m.dialCluster),
		Clusters:     &m.senses,
		Applications: &whereabouts{committed: m.senses.committed, linearize: m.store.Linearize, clock: m.clock},
		Fleet:        http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fleet.ServeHTTP(w, r) }),
		ClientCertificate: func() (*tls.Certificate, error) {
			return m.identity.ClientCertificate(), nil
		},
		Reach: m.limits, AccountsKeepNames: func() bool { return !m.apiserver.Access().Enforced() },
		Again: again, Terminals: m.guardTerminals,
		Logger: m.logger, Registerer: m.metrics,
	})
	if err != nil {
		return err
	}
	files := m.identity.Files()
	m.apiserver, err = apiserver.New(ctx, apiserver.Config{
		Member:    m.config.Name,
		Listen:    m.config.listenOn(APIPort),
		Advertise: m.config.self().Address,
		DataDir:   filepath.Join(m.config.DataDir, "apiserver"),
		Store: apiserver.Store{
			Endpoints: []string{"http://" + m.config.listenOn(EtcdPort)}, Dial: m.dialStore,
		},
		Identity: apiserver.Identity{
			CA: files.CACertificate, Authorities: m.identity, Certificate: files.MemberCertificate, Key: files.MemberKey,
			ServiceAccountKey: files.ServiceAccountKey,
		},
		AuthenticationConfig: m.config.AuthenticationConfigFile,
		Drivers:              m.config.datasetDrivers(),
		CheckDataset:         m.config.checkDataset,

		Encryption: m.box,
		Audit:      m.auditing(),
		Hooks: apiserver.Hooks{RequestInfo: m.routes.RequestInfo, LongRunning: m.routes.LongRunning, Passes: m.routes.Passes,
			Front: m.front, Handler: func(next http.Handler) http.Handler {
				return m.monitoring.tracer.Requests(m.caRotation.NoteOldCertificates(m.seal.Guard(m.routes.Handler(m.serveRules(next)))))
			}, Rules: func() apiserver.Rules { return rulesWithQuota{m.rules, m} }, Services: m.serviceRefusals},
		Logger: m.logger,
	})
	if err != nil {
		return err
	}
	if m.client, err = kinds.NewClient(m.apiserver.Loopback()); err != nil {
		return err
	}
	fleet, err = view.NewHandler(view.HandlerConfig{
		View: m.senses.view, Authorizer: m.apiserver.Authorizer(), Rules: m.apiserver.RuleResolver(), Printer: apiserver.NewTables(),
		Lent: func(cluster, namespace string) bool { return m.rules.Lent(cluster, namespace) }, Places: m.senses.places,
	})
	return err
}

// again judges open streams as they were judged when they came.
func again(ctx context.Context) gateway.Judge {
	if judge := filters.AgainOf(ctx); judge != nil {
		return judge
	}
	return nil
}

// dialCluster may be passed around before the sessions are opened.
func (m *endpoints) dialCluster(ctx context.Context, cluster string) (net.Conn, error) {
	return m.sessions.Dial(ctx, cluster)
}

// dialer is a function that opens streams to clusters.
type dialer func(ctx context.Context, cluster string) (net.Conn, error)

func (d dialer) Dial(ctx context.Context, cluster string) (net.Conn, error) { return d(ctx, cluster) }

// openSessions opens the port of the agents, the other members and automation.
func (m *Member) openSessions(ctx context.Context) error {
	self := m.config.self()
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", m.config.listenOn(RPCPort))
	if err != nil {
		return fmt.Errorf("cannot listen for agents: %w", err)
	}
	reviews, err := authorizationclient.NewForConfig(m.apiserver.Loopback())
	if err != nil {
		return fmt.Errorf("cannot create the access reviewer: %w", err)
	}
	authorizer := rpc.RBAC{Reviews: reviews.SubjectAccessReviews()}
	m.openRegions(authorizer)
	config := session.Config{
		Name: self.Name, Center: self.Center, Listener: listener,
		TLS:         m.identity.ServerTLS(),
		Roots:       m.identity.Roots,
		Authorities: m.caRotation.ForAgents,
		PeerTLS:     m.peerTLS,
		DialMember:  m.store.DialMember,
		Members:     m.sessionMembers,
		Sealed:      m.seal.Sealed,
		Lease:       m.lease,
		Incarnation: m.store.Incarnation, Revision: m.store.Revision,
		Leadership: m.services.leader,
		Identify:   m.identify,
		Admit:      m.senses.committed.Admitted,
		Believe:    m.apiserver.Believe,
		Heard: func(cluster string, heartbeat *agentv1.Heartbeat) {
			m.senses.observations.Hear(cluster, heartbeat)
			m.caRotation.Agents.Record(cluster, heartbeat)
		},
		Leaser: m.senses.leaser, AskClientProber: m.config.askClientProber,
		View:    m.senses.view,
		Desired: m.services.renderer,
		Applied: m.services.reports, Directory: m.directory, Routes: m.services.routes,
		Join: func(conn net.Conn) {
			if err := m.identity.ServeJoin(conn.(*tls.Conn)); err != nil {
				m.logger.Warn("another hub member's attempt to join the hub failed", "error", err)
			}
		},
		Register: []func(grpc.ServiceRegistrar){m.newAdmin(authorizer).Register, m.regions.Register, m.entrance.Register},
		// People show a token instead.
		WithoutCertificate: true, ServerOptions: rpc.AuthenticatedExcept(m.apiserver.Authenticator(), m.entrance.Services()),
		Logger: m.logger, Registerer: m.metrics,
	}
	m.sessions, err = session.New(config)
	return err
}

// peerTLS dials another member, which must show a member's certificate.
func (m *keys) peerTLS(string) *tls.Config { return m.identity.PeerTLS(identity.KindMember) }

// identify reads a certificate that TLS has verified, and keeps it for the list.
func (m *keys) identify(certificate *x509.Certificate) (session.Identity, error) {
	m.identity.Shown(certificate)
	return identify(certificate)
}

// identify is who the certificate names, as the sessions know them.
func identify(certificate *x509.Certificate) (session.Identity, error) {
	peer, err := identity.ParsePeer(certificate)
	if err != nil {
		return session.Identity{}, err
	}
	switch peer.Kind {
	case identity.KindAgent:
		return session.Identity{Cluster: peer.Cluster}, nil
	case identity.KindMember:
		return session.Identity{Member: peer.Name}, nil
	case identity.KindGuard:
		return session.Identity{Guard: session.GuardIdentity{Cluster: peer.Cluster, Namespace: peer.Namespace, Dataset: peer.Dataset}}, nil
	default:
		return session.Identity{}, nil
	}
}

// newAdmin makes the operators' gRPC service.
func (m *Member) newAdmin(authorizer rpc.Authorizer) *rpc.Admin {
	standing := m.standing()
	return rpc.NewAdmin(rpc.Config{
		Self: m.config.Name, Port: RPCPort, PeerTLS: m.peerTLS, DialMember: m.store.DialMember,
		Store: standing, Changes: standing, Upkeep: standing, Archive: archive{m.store},
		Encryption: m.newKeyRotation(), Authority: m.caRotation, Restored: m.newRestoreReview(),
		Authorizer: authorizer, Version: Version, Logger: m.logger,
		Certificates: m.certificates,
	})
}

func (m *replica) standing() standing {
	return standing{View: member.New(m.store), autopilot: m.autopilot, defragmenter: m.defragmenter, store: m.store, identity: m.identity, box: m.box}
}

// sessionMembers are the members now, as agents and other members dial them.
func (m *replica) sessionMembers() []session.Member {
	var members []session.Member
	for _, info := range m.store.Membership().List() {
		if info.Address != "" {
			members = append(members, session.Member{
				Name: info.Name, Center: info.Center, Address: net.JoinHostPort(info.Address, RPCPort),
			})
		}
	}
	return members
}

// memberNames are the members now.
func (m *replica) memberNames() []string {
	var names []string
	for _, info := range m.store.Membership().List() {
		names = append(names, info.Name)
	}
	return names
}

// certificates are those that this member holds or was shown.
func (m *keys) certificates() []*hubv1.Certificate {
	var list []*hubv1.Certificate
	for _, c := range m.identity.Certificates() {
		entry := &hubv1.Certificate{
			Name: c.Name, Kind: c.Kind, Where: c.Where, NotBefore: c.NotBefore.Unix(), NotAfter: c.NotAfter.Unix(),
			Renewal: c.Renewal, Problem: c.Problem(time.Now()), Issuer: c.Issuer,
		}
		if !c.Shown.IsZero() {
			entry.Shown = c.Shown.Unix()
		}
		list = append(list, entry)
	}
	return list
}

// dialStore is how the member's API server reaches the member's store.
func (m *keys) dialStore(ctx context.Context, network, address string) (net.Conn, error) {
	config := m.identity.PeerTLS(identity.KindMember)
	config.NextProtos = []string{"h2"}
	return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
}
