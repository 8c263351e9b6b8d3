package effector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/guard"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// silence is how old a guard's status may be before it counts as not connected.
const silence = 5 * time.Second

// stalled is how old it may be before the guard no longer counts as one that
// enforces: one that stands still kills nobody. The hub has to know before the lease
// of a fenced primary is over, so it is less than that by more than two ticks.
const stalled = 2500 * time.Millisecond

var errDetached = errors.New("the guard's session ended")

// links are the sessions of this cluster's guards, one for each dataset.
type links struct {
	agentv1.UnimplementedGuardsServer
	effector *Effector

	mu   sync.Mutex
	open map[key]*link
	// timedOut are the sessions that ended after their guard had fallen silent, until it is back. A
	// pod that is deleted closes its session instead.
	timedOut map[key]*link
}

func newLinks(e *Effector) *links {
	return &links{effector: e, open: map[key]*link{}, timedOut: map[key]*link{}}
}

// link is one guard's session.
type link struct {
	orders chan *agentv1.GuardOrder
	done   chan struct{}

	mu      sync.Mutex
	status  *agentv1.GuardStatus
	heard   time.Time
	address string
	ask     *agentv1.ProofRequest // the last one
	askedAt time.Time             // when it arrived
	results map[string]chan *agentv1.GuardResult
}

var commands atomic.Uint64

// Attach serves one guard. The dataset comes from its certificate.
func (l *links) Attach(stream agentv1.Guards_AttachServer) error {
	k, host, err := l.authenticate(stream.Context())
	if err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	hello := first.GetHello()
	if hello == nil {
		return status.Error(codes.InvalidArgument, "a guard says hello first")
	}
	n := &link{orders: make(chan *agentv1.GuardOrder, 64), done: make(chan struct{}), results: map[string]chan *agentv1.GuardResult{}}
	n.address = hello.GetAddress()
	if h, port, err := net.SplitHostPort(n.address); err == nil && h == "" {
		n.address = net.JoinHostPort(host, port)
	}
	l.hear(k, n, hello.GetStatus())
	l.add(k, n)
	defer l.remove(k, n)
	l.effector.cfg.Log.Info("guard attached", "dataset", k.String(), "address", n.address, "epoch", hello.GetStatus().GetEpoch())
	n.offer(&agentv1.GuardOrder{Kind: &agentv1.GuardOrder_Welcome{Welcome: &agentv1.GuardWelcome{Replica: l.effector.cfg.Replica}}})
	var sender sync.WaitGroup
	defer sender.Wait()
	defer close(n.done)
	sender.Go(func() { n.send(stream) })
	return l.receive(k, n, stream)
}

// authenticate takes the dataset from the certificate and refuses a guard of
// another cluster.
func (l *links) authenticate(ctx context.Context) (k key, host string, err error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return k, "", errors.New("no peer")
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return k, "", errors.New("no certificate")
	}
	id, err := guard.ParseIdentity(info.State.PeerCertificates[0])
	if err != nil {
		return k, "", err
	}
	if id.Cluster != l.effector.cfg.Cluster {
		return k, "", fmt.Errorf("the guard is of cluster %s, this is %s", id.Cluster, l.effector.cfg.Cluster)
	}
	host, _, _ = net.SplitHostPort(p.Addr.String())
	return key{id.Namespace, id.Dataset}, host, nil
}

// offer drops an order that a stuck guard does not take: proofs come again.
func (n *link) offer(o *agentv1.GuardOrder) {
	select {
	case n.orders <- o:
	default:
	}
}

// send is the stream's only sender; a stream that breaks ends its receiver.
func (n *link) send(stream agentv1.Guards_AttachServer) {
	for {
		select {
		case o := <-n.orders:
			if stream.Send(o) != nil {
				return
			}
		case <-n.done:
			return
		}
	}
}

func (l *links) receive(k key, n *link, stream agentv1.Guards_AttachServer) error {
	for {
		m, err := stream.Recv()
		if err != nil {
			return err
		}
		switch m := m.GetKind().(type) {
		case *agentv1.GuardMessage_Ask:
			n.set(func() { n.ask, n.askedAt = m.Ask, time.Now() })
			l.prove(k, n)
		case *agentv1.GuardMessage_Status:
			l.hear(k, n, m.Status)
		case *agentv1.GuardMessage_Result:
			l.hear(k, n, m.Result.GetStatus())
			n.answer(m.Result)
		}
	}
}

// prove answers the guard's last request with what is granted now.
func (l *links) prove(k key, n *link) {
	n.mu.Lock()
	ask, received := n.ask, n.askedAt
	n.mu.Unlock()
	p := l.effector.proof(k, ask, time.Now())
	if p == nil || ask.GetSeq() == 0 || !l.effector.grants.issue(recipient{k, n}, p, received) {
		return
	}
	p.Seq = ask.GetSeq()
	n.offer(&agentv1.GuardOrder{Kind: &agentv1.GuardOrder_Proof{Proof: p}})
}

// push answers every guard again after a change of the grant.
func (l *links) push() {
	for k, n := range l.all() {
		l.prove(k, n)
	}
}

// all returns the sessions that are open now.
func (l *links) all() map[key]*link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.open)
}

// reporting returns the open sessions, and those that have timed out within a minute.
func (l *links) reporting() map[key]*link {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.timedOut, func(_ key, n *link) bool { _, age := n.report(); return age > time.Minute })
	all := maps.Clone(l.open)
	maps.Copy(all, l.timedOut)
	return all
}

func (l *links) add(k key, n *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[k] = n
	delete(l.timedOut, k)
}

func (l *links) remove(k key, n *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[k] == n {
		delete(l.open, k)
		if _, age := n.report(); age > l.effector.overdue() {
			l.timedOut[k] = n
		}
	}
}

func (n *link) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (l *links) hear(k key, n *link, s *agentv1.GuardStatus) {
	if s != nil {
		n.set(func() { n.status, n.heard = s, time.Now() })
		l.effector.grants.void(recipient{k, n}, s)
		l.effector.cfg.Pledges.Saw(&agentv1.DatasetKey{Namespace: k.namespace, Name: k.name}, s.GetEpoch())
	}
}

func (n *link) asked() *agentv1.ProofRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ask
}

// report returns the guard's last status and its age.
func (n *link) report() (*agentv1.GuardStatus, time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status, time.Since(n.heard)
}

// asked is the last question of a dataset's guard, nil if it is not attached.
func (l *links) asked(k key) *agentv1.ProofRequest {
	l.mu.Lock()
	n := l.open[k]
	l.mu.Unlock()
	if n == nil {
		return nil
	}
	return n.asked()
}

func (n *link) answer(r *agentv1.GuardResult) {
	n.mu.Lock()
	reply := n.results[r.GetId()]
	delete(n.results, r.GetId())
	n.mu.Unlock()
	if reply != nil {
		reply <- r
	}
}

// Host returns the guard of a dataset, connected or not.
func (l *links) Host(namespace, name string) guardclient.Host { return host{l, key{namespace, name}} }

type host struct {
	links *links
	key   key
}

func (h host) link() *link {
	h.links.mu.Lock()
	defer h.links.mu.Unlock()
	return h.links.open[h.key]
}

// Status is the guard's latest word, unless it has fallen silent.
func (h host) Status() (*agentv1.GuardStatus, string, bool) {
	n := h.link()
	if n == nil {
		return nil, "", false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	age := time.Since(n.heard)
	switch {
	case n.status == nil || age > silence:
		return nil, "", false
	case age > stalled:
		s := proto.CloneOf(n.status)
		s.Enforcing = false
		return s, n.address, true
	}
	return n.status, n.address, true
}

// lastReport returns the guard's last status, its age and the database's address. The status is
// nil while no guard is connected, unless its session has timed out.
func (h host) lastReport() (status *agentv1.GuardStatus, age time.Duration, address string) {
	h.links.mu.Lock()
	n := cmp.Or(h.links.open[h.key], h.links.timedOut[h.key])
	h.links.mu.Unlock()
	if n == nil {
		return nil, 0, ""
	}
	status, age = n.report()
	return status, age, n.address
}

// Do sends the newest proof and then the command, in this order, and waits.
func (h host) Do(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	n := h.link()
	if n == nil {
		return nil, errDetached
	}
	cmd.Id = h.links.effector.cfg.Replica + "/" + strconv.FormatInt(started, 36) + "/" + strconv.FormatUint(commands.Add(1), 10)
	reply := make(chan *agentv1.GuardResult, 1)
	n.set(func() { n.results[cmd.Id] = reply })
	defer n.set(func() { delete(n.results, cmd.Id) })
	h.links.prove(h.key, n)
	select {
	case n.orders <- &agentv1.GuardOrder{Kind: &agentv1.GuardOrder_Command{Command: cmd}}:
	default:
		return nil, errors.New("the guard takes no orders: look at its pod")
	}
	select {
	case r := <-reply:
		return r, nil
	case <-n.done:
		return nil, errDetached
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the guard: %w", ctx.Err())
	}
}

// started tells the commands of two lives of one pod apart.
var started = time.Now().UnixNano()
