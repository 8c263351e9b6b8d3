package kubeapi

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/client-go/rest"
)

// Pool lends API servers with Tripod's CRDs to the tests of a package, one test at a time each. Starting a server costs
// several seconds of processor time, and resetting one almost none. The zero value is ready, and TestMain must use ClosedAfter.
type Pool struct {
	mu       sync.Mutex
	idle     []*pooledServer
	cleanups []func()
}

type pooledServer struct {
	config *rest.Config
	etcd   *clientv3.Client
	// revision is etcd's revision before the first test.
	revision int64
}

// Borrow returns a server that has no object of an earlier test. A test must not change the objects that it finds there,
// such as Tripod's CRDs. A server whose test has failed is not used again.
func (p *Pool) Borrow(t testing.TB) *rest.Config {
	t.Helper()
	server := p.takeIdle()
	if server == nil {
		server = p.start(t)
	}
	t.Cleanup(func() {
		if err := server.reset(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("reset the API server: %v", err)
		}
		if !t.Failed() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.idle = append(p.idle, server)
		}
	})
	return rest.CopyConfig(server.config)
}

// Tests runs a package's tests like testing.M, and returns the exit code.
type Tests func() int

// Run makes Tests usable with goleak.VerifyTestMain.
func (run Tests) Run() int { return run() }

// ClosedAfter returns the tests of m, followed by the end of all servers.
func (p *Pool) ClosedAfter(m *testing.M) Tests {
	return func() int {
		code := m.Run()
		for _, cleanup := range slices.Backward(p.cleanups) {
			cleanup()
		}
		return code
	}
}

func (p *Pool) takeIdle() (server *pooledServer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) > 0 {
		server, p.idle = p.idle[0], p.idle[1:]
	}
	return server
}

func (p *Pool) start(t testing.TB) *pooledServer {
	t.Helper()
	owner := poolOwned{t, p}
	url := Etcd(owner)
	config := StartOn(owner, url)
	InstallKinds(t, config)
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{url}})
	if err != nil {
		t.Fatal(err)
	}
	owner.Cleanup(func() { _ = etcd.Close() })
	response, err := etcd.Get(t.Context(), "/")
	if err != nil {
		t.Fatal(err)
	}
	return &pooledServer{config: config, etcd: etcd, revision: response.Header.Revision}
}

// reset deletes what was created since the server's start. It does so in etcd, because deleting through
// the API would wait for finalizers and for the namespace controller. The server's caches follow by their watches.
func (s *pooledServer) reset(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	created, err := s.etcd.Get(ctx, "/registry/", clientv3.WithPrefix(), clientv3.WithKeysOnly(), clientv3.WithMinCreateRev(s.revision+1))
	if err != nil {
		return err
	}
	for _, object := range created.Kvs {
		if _, err := s.etcd.Delete(ctx, string(object.Key)); err != nil {
			return err
		}
	}
	return nil
}

// poolOwned makes the processes and directories that a test starts last as long as the pool.
type poolOwned struct {
	testing.TB
	pool *Pool
}

func (o poolOwned) Cleanup(cleanup func()) {
	o.pool.mu.Lock()
	defer o.pool.mu.Unlock()
	o.pool.cleanups = append(o.pool.cleanups, cleanup)
}

// Failed is false, because the cleanups run when no test can log any more.
func (poolOwned) Failed() bool { return false }

func (o poolOwned) TempDir() string {
	directory, err := os.MkdirTemp("", "tripod-kubeapi-")
	if err != nil {
		o.Fatal(err)
	}
	o.Cleanup(func() { _ = os.RemoveAll(directory) })
	return directory
}
