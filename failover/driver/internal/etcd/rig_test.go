package etcd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/goleak"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const (
	testPrefix = "/services/"
	// clientUser is also the name of its role, and its password.
	clientUser = "clients"
)

var waitLimit = flag.Duration("etcd.wait", 3*time.Minute, "how long a test waits for a condition")

func TestMain(m *testing.M) {
	if config := os.Getenv(mirrorProcessVariable); config != "" {
		runMirrorProcess(config)
	}
	goleak.VerifyTestMain(m)
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func eventually(t testing.TB, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(*waitLimit); ; pause(t.Context(), 10*time.Millisecond) {
		if err := try(); err == nil || time.Now().After(deadline) {
			noError(t, err)
			return
		}
	}
}

// failsWith repeats a call, as the hub does, until it fails for the given reason. The call must never succeed.
func failsWith(t testing.TB, reason string, call func() error) {
	t.Helper()
	eventually(t, func() error {
		t.Helper()
		err := call()
		if err == nil {
			t.Fatalf("the call succeeded, want %q", reason)
		} else if strings.Contains(err.Error(), reason) {
			return nil
		}
		return err
	})
}

// startProcess returns a function that kills the process and waits for it.
func startProcess(t testing.TB, cmd *exec.Cmd) (kill func()) {
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	noError(t, cmd.Start())
	kill = sync.OnceFunc(func() { cmd.Process.Kill(); cmd.Wait() })
	t.Cleanup(kill)
	return kill
}

type secret map[string][]byte

func (s secret) Secret(context.Context, string, string) (map[string][]byte, error) { return s, nil }

// site is a real etcd with TLS and authentication, and the driver of its cluster's agent.
type site struct {
	*Driver
	t      testing.TB
	ca     *authority.Authority
	set    driver.Dataset
	secret secret
	// wan is the path from other sites.
	wan *link
	// pki holds the certificate of the user root, which the server also uses.
	pki, data string
	flags     []string
	kill      func()
	root      *clientv3.Client
}

type siteOptions struct {
	parameters map[string]string
	roundTrip  time.Duration
	fsync      bool
}

func newSite(t testing.TB, ca *authority.Authority, cluster string, o siteOptions) *site {
	addresses := freeport.Addresses(t, 2)
	s := &site{t: t, ca: ca, pki: t.TempDir(), data: filepath.Join(t.TempDir(), "data"), secret: secret{}, wan: newLink(t, addresses[0], o.roundTrip),
		set: driver.Dataset{Namespace: "platform", Name: "registry", Cluster: cluster, Address: addresses[0],
			Parameters: map[string]string{parameterPrefix: testPrefix, parameterRole: clientUser}}}
	maps.Copy(s.set.Parameters, o.parameters)
	ca.Write(t, s.pki, ca.Issue(t, "root"))
	for _, name := range []string{"ca.crt", "tls.crt", "tls.key"} {
		s.secret[name], _ = os.ReadFile(filepath.Join(s.pki, name))
	}
	url, peer := "https://"+addresses[0], "http://"+addresses[1]
	s.flags = []string{"etcd", "--data-dir", s.data, "--listen-client-urls", url, "--advertise-client-urls", url, "--enable-grpc-gateway=false",
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer, "--log-level=fatal",
		"--cert-file", s.pki + "/tls.crt", "--key-file", s.pki + "/tls.key", "--trusted-ca-file", s.pki + "/ca.crt", "--client-cert-auth",
		"--heartbeat-interval=20", "--election-timeout=100", "--bcrypt-cost=4", fmt.Sprintf("--unsafe-no-fsync=%t", !o.fsync)}
	s.Driver = s.newAgent()
	s.start()
	s.enableAuth()
	return s
}

func (s *site) newAgent() *Driver {
	d := newDriver(catalog.Agent{Namespace: "tripod-system", Secrets: s.secret})
	d.heartbeatInterval, d.revisionMargin = 100*time.Millisecond, 10
	s.t.Cleanup(d.Close)
	return d
}

func (s *site) start() {
	s.kill = startProcess(s.t, exec.Command(kubeapi.Program(s.t), s.flags...))
	s.t.Cleanup(s.Close) // before etcd is killed
	s.root = s.login("")
}

func (s *site) enableAuth() {
	ctx := s.t.Context()
	for _, name := range []string{rootRole, clientUser} {
		noError(s.t, errors.Join(errorOf(s.root.RoleAdd(ctx, name)), errorOf(s.root.UserAdd(ctx, name, name)), errorOf(s.root.UserGrantRole(ctx, name, name))))
	}
	noError(s.t, errorOf(s.root.AuthEnable(ctx)))
}

// login connects with a user's password, or with root's certificate if user is empty.
func (s *site) login(user string) (client *clientv3.Client) {
	e, err := s.endpointOf(s.t.Context(), s.set, s.set.Cluster, s.set.Address)
	noError(s.t, err)
	e.username, e.password = user, user
	eventually(s.t, func() (err error) { client, err = e.dial(s.t.Context()); return err })
	s.t.Cleanup(func() { client.Close() })
	return client
}

// newPair returns a primary at epoch 1, and a site that does not follow it yet.
func newPair(t testing.TB, o siteOptions) (north, south *site) {
	ca := authority.New(t, "etcd")
	north, south = newSite(t, ca, "north", o), newSite(t, ca, "south", o)
	north.do(north.Promote, 1)
	return north, south
}

func (s *site) call(epoch int64, primary *site) driver.Call {
	return driver.Call{Incarnation: 1, Epoch: epoch, Dataset: s.set, Primary: primary.set.Cluster, PrimaryAddress: primary.wan.address}
}

func (s *site) do(method func(context.Context, driver.Call) (driver.Observation, error), epoch int64, syncSet ...string) (o driver.Observation) {
	s.t.Helper()
	c := s.call(epoch, s)
	c.SyncSet = syncSet
	eventually(s.t, func() (err error) { o, err = method(s.t.Context(), c); return err })
	return o
}

func (s *site) resyncFrom(primary *site, epoch int64, discard bool) func() error {
	return func() error { return errorOf(s.Resync(s.t.Context(), s.call(epoch, primary), discard)) }
}

func (s *site) follow(primary *site, epoch int64) {
	s.t.Helper()
	eventually(s.t, s.resyncFrom(primary, epoch, false))
	s.catchUp(primary)
}

func (s *site) await(reached func(driver.Observation) bool) {
	s.t.Helper()
	eventually(s.t, func() error {
		if o := s.Observe(s.t.Context(), s.set); !reached(o) {
			return fmt.Errorf("%s reports %+v", s.set.Cluster, o)
		}
		return nil
	})
}

func (s *site) catchUp(primary *site) {
	s.t.Helper()
	s.reach(positionOf(primary.state()))
}

func (s *site) reach(p driver.Position) {
	s.t.Helper()
	s.await(func(o driver.Observation) bool {
		return o.State == driver.StateStreaming && o.Position.Timeline == p.Timeline && o.Position.Bytes >= p.Bytes
	})
}

// switchover makes the hub's calls, up to the opening of the target.
func switchover(from, to *site, epoch int64) {
	from.t.Helper()
	to.reach(from.do(from.Demote, epoch-1).Position)
	from.do(from.Fence, epoch)
	to.do(to.Promote, epoch, to.set.Cluster, from.set.Cluster)
	to.do(to.SetSyncSet, epoch)
}

func (s *site) store() mirror.Store {
	return mirror.Store{Client: s.root, Dataset: s.set.Key(), Scope: scopeOf(s.set.Parameters, s.agent.Namespace)}
}

func (s *site) state() (state mirror.State) {
	eventually(s.t, func() (err error) { state, err = s.store().Load(s.t.Context()); return err })
	return state
}

func (s *site) put(name, value string, options ...clientv3.OpOption) {
	s.t.Helper()
	noError(s.t, errorOf(s.root.Put(s.t.Context(), testPrefix+name, value, options...)))
}

func (s *site) delete(prefix string) {
	s.t.Helper()
	noError(s.t, errorOf(s.root.Delete(s.t.Context(), testPrefix+prefix, clientv3.WithPrefix())))
}

// fill writes the keys NAME/first to NAME/last-1, in the largest transactions that etcd allows by default.
func (s *site) fill(name string, first, last, size int) {
	s.t.Helper()
	for value := strings.Repeat("v", size); first < last; {
		var ops []clientv3.Op
		for ; first < last && len(ops) < 128; first++ {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("%s%s/%07d", testPrefix, name, first), value))
		}
		noError(s.t, errorOf(s.root.Txn(s.t.Context()).Then(ops...).Commit()))
	}
}

// compact discards every earlier revision.
func (s *site) compact() {
	r, err := s.root.Put(s.t.Context(), mirror.ReservedPrefix+"test", "")
	noError(s.t, err)
	noError(s.t, errorOf(s.root.Compact(s.t.Context(), r.Header.Revision)))
}

// contents reads KEY=VALUE lines without any code of the mirror.
func (s *site) contents(prefix string, options ...clientv3.OpOption) (lines []string) {
	s.t.Helper()
	var r *clientv3.GetResponse
	eventually(s.t, func() (err error) {
		r, err = s.root.Get(s.t.Context(), prefix, append(options, clientv3.WithPrefix())...)
		return err
	})
	for _, kv := range r.Kvs {
		lines = append(lines, fmt.Sprintf("%s=%s", kv.Key[len(prefix):], kv.Value))
	}
	return lines
}

func (s *site) holds(want ...string) {
	s.t.Helper()
	if got := s.contents(testPrefix); !slices.Equal(got, want) {
		s.t.Fatalf("%s holds %d keys, want %d:\n%.300s\n%.300s", s.set.Cluster, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
	}
}

// repeat calls step in the background until the returned function is called.
func repeat(t testing.TB, interval time.Duration, step func(n int)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			step(n)
			pause(ctx, interval)
		}
	})
	t.Cleanup(work.Wait)
	return func() { cancel(); work.Wait() }
}
