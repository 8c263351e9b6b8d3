package toydrivers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/member-agent/drill"
	"tripod.dev/tripod/member-agent/effector"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/freeport"
)

const tick = 50 * time.Millisecond

var set = driver.Dataset{Namespace: "pay", Name: "db", Cluster: "north-1"}

// agent is a real effector whose catalog holds one toy. It also plays the cluster around it.
type agent struct {
	*effector.Effector
	t        *testing.T
	ca       *authority.Authority
	pair     tls.Certificate
	driver   *currentDriver
	revision atomic.Int64
	drilled  drill.Order
	config   effector.Config
	stop     func()
}

// currentDriver forwards calls to the driver of the agent that runs now.
type currentDriver struct{ driver.Driver }

func (a *agent) ServingCertificate() (*tls.Certificate, error) { return &a.pair, nil }
func (a *agent) Authority() *x509.CertPool                     { return a.ca.Pool() }
func (a *agent) AuthorityPEM() []byte                          { return a.ca.PEM() }
func (*agent) Outdated(*x509.Certificate) (outdated, due bool) { return false, false }
func (*agent) Stop(context.Context, drill.Order) error         { return nil }
func (a *agent) Start(_ context.Context, o drill.Order) (string, error) {
	a.drilled = o
	return "", nil
}

func (*agent) Secret(context.Context, string, string) (map[string][]byte, error)  { return nil, nil }
func (*agent) PutSecret(context.Context, string, string, map[string][]byte) error { return nil }

func (*agent) GuardCertificate(context.Context, string, string, []byte) (certificate, ca []byte, err error) {
	return nil, nil, errors.New("the test gives the guard its certificate")
}

func newAgent(t *testing.T, entry catalog.Entry, settings map[string]string) *agent {
	a := &agent{t: t, ca: authority.New(t, "hub"), driver: &currentDriver{}}
	a.pair = a.ca.Issue(t, "tripod:agent:"+set.Cluster, "tripod:agents")
	build := entry.New
	entry.New = func(given catalog.Agent) (_ driver.Driver, err error) {
		a.driver.Driver, err = build(given)
		return a.driver.Driver, err
	}
	a.config = effector.Config{Cluster: set.Cluster, Listen: "127.0.0.1:0", Identity: a, Certificates: a, Secrets: a, Drills: a,
		Active: func() bool { return true }, Tick: tick, Catalog: catalog.List{entry}, Settings: map[string]map[string]string{entry.Name: settings}}
	a.start()
	return a
}

func (a *agent) start() {
	var err error
	a.Effector, err = effector.New(a.config)
	must(a.t, err)
	a.config.Listen, a.stop = a.Addr().String(), a.background(a.Run)
}

// restart replaces the effector and its driver with new ones at the same address. A guard keeps running.
func (a *agent) restart() {
	a.stop()
	a.start()
}

func (a *agent) background(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			a.t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	a.t.Cleanup(stop)
	return stop
}

// guard runs a real guard of a kind, and returns its database's address and its volume.
func (a *agent) guard(kind guard.Kind) (address string, v *volume.Volume) {
	ports, err := freeport.Find(1)
	must(a.t, err)
	dir, id := a.t.TempDir(), guard.Identity{Cluster: set.Cluster, Namespace: set.Namespace, Dataset: set.Name}
	a.ca.Write(a.t, dir, a.ca.Issue(a.t, id.CommonName(), guard.GuardsOrganization))
	v, err = volume.Open(dir)
	must(a.t, err)
	opened, err := kind.Open(guard.Place{Port: ports[0], Volume: v})
	must(a.t, err)
	opened.Parts.Store, address = v, freeport.Address(ports[0])
	g, err := guard.New(guard.Config{Identity: id, Driver: kind.Name, Agents: []string{a.Addr().String()}, Address: address, Tick: tick,
		Credentials: guard.Credentials{Certificate: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), Authority: filepath.Join(dir, "ca.crt")}},
		opened.Parts)
	must(a.t, err)
	a.background(func(ctx context.Context) error {
		defer opened.Wait()
		return errors.Join(g.Run(ctx), v.Close())
	})
	a.await("the guard attaches", func() bool { return a.driver.Observe(a.t.Context(), set).GuardKnown })
	return address, v
}

func (a *agent) role(epoch int64, role agentv1.Role, primary string) *agentv1.RoleGrant {
	return &agentv1.RoleGrant{Dataset: &agentv1.DatasetKey{Namespace: set.Namespace, Name: set.Name}, Driver: a.driver.Identity().Name,
		Epoch: epoch, Role: role, Primary: primary, PrimaryAddress: "127.0.0.1:1", Parameters: map[string]string{"ink": "blue"}}
}

func (a *agent) grant(role *agentv1.RoleGrant, lease time.Duration) {
	a.Grant(&agentv1.Grant{Incarnation: 1, Revision: a.revision.Add(1), Roles: []*agentv1.RoleGrant{role}}, time.Now().Add(lease))
}

// grantAsTheSuiteAsks is drivertest.Rig's Grant.
func (a *agent) grantAsTheSuiteAsks(epoch int64, primary bool) {
	role := a.role(epoch, agentv1.Role_ROLE_REPLICA, set.Cluster)
	if primary {
		role.Role = agentv1.Role_ROLE_PRIMARY
	}
	a.grant(role, time.Minute)
}

func (a *agent) direct(verb agentv1.Verb, role *agentv1.RoleGrant) *agentv1.DirectiveResult {
	return a.Carry(a.t.Context(), &agentv1.Directive{Run: "monthly", Incarnation: 1, Epoch: role.GetEpoch(), Dataset: role.GetDataset(), Verb: verb, Role: role})
}

func (a *agent) do(verb agentv1.Verb, role *agentv1.RoleGrant) {
	a.t.Helper()
	if r := a.direct(verb, role); r.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
		a.t.Fatalf("%v: %v", verb, r)
	}
}

func (a *agent) await(what string, met func() bool) {
	a.t.Helper()
	if err := wait.PollUntilContextTimeout(a.t.Context(), tick/5, 30*time.Second, true, func(context.Context) (bool, error) { return met(), nil }); err != nil {
		a.t.Fatalf("%s: %v", what, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
