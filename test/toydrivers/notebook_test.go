package toydrivers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/freeport"
)

// A notebook is a database that takes each connection for a write, and answers "+". Its position
// is "page N", and its lineage names its first owner.

func notebookEntry() catalog.Entry {
	return catalog.Entry{
		Name: "notebook",
		New:  func(a catalog.Agent) (driver.Driver, error) { return notebookDriver{a.Guards}, nil },
		Check: func(d *v1alpha1.Dataset) field.ErrorList {
			return catalog.EachParameter(d, func(name, _ string) error {
				if name != "ink" {
					return errors.New("a notebook has only ink")
				}
				return nil
			})
		},
		Guard: &catalog.Guard{SecretKeys: []string{"lock"}, Options: func(p map[string]string) map[string]string { return p }},
	}
}

type notebookDriver struct{ guards guardclient.Hosts }

func (notebookDriver) Identity() driver.Identity {
	return driver.Identity{Name: "notebook", Version: "1"}
}

func (d notebookDriver) Observe(_ context.Context, set driver.Dataset) driver.Observation {
	status, _, _ := d.guards.Host(set.Namespace, set.Name).Status()
	o := guardclient.Observation(status)
	_, _ = fmt.Sscanf(o.Position.Text, "page %d", &o.Position.Bytes)
	return o
}

func (d notebookDriver) change(ctx context.Context, c driver.Call, do func(*guardclient.Copy, context.Context) error) (driver.Observation, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err == nil {
		err = do(g, ctx)
	}
	return d.Observe(ctx, c.Dataset), err
}

func (d notebookDriver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, (*guardclient.Copy).BecomePrimary)
}

func (d notebookDriver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, (*guardclient.Copy).Close)
}

func (d notebookDriver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, (*guardclient.Copy).Fence)
}

func (d notebookDriver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(g *guardclient.Copy, ctx context.Context) error { return g.WaitFor(ctx, nil, true) })
}

func (d notebookDriver) Probe(_ context.Context, c driver.Call) (driver.Probed, error) {
	g, err := guardclient.Begin(d.guards, c)
	if err != nil {
		return driver.Probed{}, err
	}
	return write(g.Address), nil
}

func write(address string) driver.Probed {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return driver.Probed{}
	}
	defer conn.Close()
	n, _ := conn.Read(make([]byte, 1))
	return driver.Probed{Listening: true, Writable: n == 1}
}

func (d notebookDriver) Resync(ctx context.Context, c driver.Call, _ bool) (driver.Resynced, error) {
	o, err := d.change(ctx, c, func(g *guardclient.Copy, ctx context.Context) error {
		if err := g.MayFollow(); err != nil || g.Follows() {
			return err
		}
		source := &agentv1.SourceFacts{Facts: []byte{0xff, 7}, Lineage: fmt.Appendf(nil, `[%q]`, c.Primary)}
		if err := errors.Join(g.Halt(ctx), g.Replace(ctx, source, false)); err != nil {
			return err
		}
		return g.Follow(ctx, nil)
	})
	return driver.Resynced{Method: driver.MethodCopy, Observation: o}, err
}

// notebook is the guard's side. It runs in the test's process, so it is its own Processes.
type notebook struct {
	address string
	serving sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener
	exited   func(error)
	writable bool
	pages    int64
}

func notebookKind() guard.Kind {
	return guard.Kind{Name: "notebook", Open: func(at guard.Place) (guard.Database, error) {
		n := &notebook{address: freeport.Address(at.Port)}
		return guard.Database{Wait: n.serving.Wait, Parts: guard.Parts{Engine: n, Copier: n, Processes: n,
			Probe: func(context.Context) bool { return write(n.address).Listening }, Vacant: func() error { return nil }}}, nil
	}}
}

func (n *notebook) locked(change func()) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	return nil
}

func (n *notebook) Start(_ context.Context, mode agentv1.DatabaseMode, _ *agentv1.DatabaseSettings, exited func(error)) error {
	listener, err := net.Listen("tcp", n.address)
	if err != nil {
		return err
	}
	n.serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			n.locked(func() {
				if n.writable {
					n.pages++
					conn.Write([]byte("+"))
				}
			})
			conn.Close()
		}
	})
	return n.locked(func() { n.listener, n.exited, n.writable = listener, exited, mode == guardclient.Primary })
}

func (n *notebook) KillAll() []int {
	exited := func(error) {}
	n.locked(func() {
		if n.listener != nil {
			n.listener.Close()
			n.listener, exited = nil, n.exited
		}
	})
	exited(nil)
	return nil
}

func (n *notebook) Stop(context.Context) error { n.KillAll(); return nil }

func (n *notebook) Promote(context.Context, *agentv1.DatabaseSettings) error {
	return n.locked(func() { n.writable = true })
}

func (n *notebook) Writable() (writable bool, err error) {
	err = n.locked(func() { writable = n.writable && n.listener != nil })
	return writable, err
}

func (n *notebook) Position(context.Context) (position string, branch int64, err error) {
	err = n.locked(func() { position = fmt.Sprint("page ", n.pages) })
	return position, 0, err
}

func (n *notebook) Copy(_ context.Context, source *agentv1.SourceFacts, _ int64, _ bool) error {
	return n.locked(func() { n.pages = int64(source.GetFacts()[1]) })
}

func (*notebook) Configure(context.Context, *agentv1.DatabaseSettings) error { return nil }
func (*notebook) Form(context.Context, *agentv1.DatabaseSettings) error      { return nil }

func (*notebook) Measure(context.Context, *agentv1.SourceFacts) (*agentv1.Divergence, error) {
	return nil, errors.ErrUnsupported
}

func (*notebook) Rewind(context.Context, *agentv1.SourceFacts, int64) (bool, error) {
	return false, errors.ErrUnsupported
}
