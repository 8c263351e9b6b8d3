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

// guardSilenceTimeout is the age of a guard's status at which the guard counts as disconnected.
const guardSilenceTimeout = 5 * time.Second

// guardStallTimeout is the age at which the guard no longer counts as enforcing, because a stalled guard stops no
// database. The hub must know that before a fenced primary's lease expires, so this is more than two ticks
// shorter.
const guardStallTimeout = 2500 * time.Millisecond

var errDetached = errors.New("the agent lost its connection to tripod-guard in the database pod. Check whether the pod has restarted")

// guardSessions holds the sessions of this cluster's guards, one for each dataset.
type guardSessions struct {
	agentv1.UnimplementedGuardsServer
	effector *Effector

	mu   sync.Mutex
	open map[key]*guardSession
	// timedOut holds the sessions that ended after their guard fell silent, until it reconnects. A deleted
	// pod closes its session instead.
	timedOut map[key]*guardSession
}

func newGuardSessions(e *Effector) *guardSessions {
	return &guardSessions{effector: e, open: map[key]*guardSession{}, timedOut: map[key]*guardSession{}}
}

// guardSession is one guard's session.
type guardSession struct {
	outbox chan *agentv1.GuardOrder
	done   chan struct{}

	mu          sync.Mutex
	status      *agentv1.GuardStatus
	reportedAt  time.Time
	address     string
	request     *agentv1.ProofRequest // the last one
	requestedAt time.Time             // when it arrived
	results     map[string]chan *agentv1.GuardResult
}

var commands atomic.Uint64

// Attach serves one guard. The dataset comes from its certificate.
func (l *guardSessions) Attach(stream agentv1.Guards_AttachServer) error {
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
		return status.Error(codes.InvalidArgument, "the agent rejected the connection, because tripod-guard skipped the handshake. This is a bug in Tripod; "+
			"please report it")
	}
	n := &guardSession{outbox: make(chan *agentv1.GuardOrder, 64), done: make(chan struct{}), results: map[string]chan *agentv1.GuardResult{}}
	n.address = hello.GetAddress()
	if h, port, err := net.SplitHostPort(n.address); err == nil && h == "" {
		n.address = net.JoinHostPort(host, port)
	}
	l.recordStatus(k, n, hello.GetStatus())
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
func (l *guardSessions) authenticate(ctx context.Context) (k key, host string, err error) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return k, "", errors.New("the agent cannot identify the database pod that connected to it. This is a bug in Tripod; please report it")
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return k, "", errors.New("the agent rejected the connection, because tripod-guard presented no client certificate")
	}
	id, err := guard.ParseIdentity(info.State.PeerCertificates[0])
	if err != nil {
		return k, "", err
	}
	if id.Cluster != l.effector.cfg.Cluster {
		return k, "", fmt.Errorf("the database pod's certificate is for cluster %s, but this agent runs in cluster %s. Check the --agents flag of tripod-guard",
			id.Cluster, l.effector.cfg.Cluster)
	}
	host, _, _ = net.SplitHostPort(p.Addr.String())
	return key{id.Namespace, id.Dataset}, host, nil
}

// offer drops a message that a stuck guard does not accept. Proofs are sent again.
func (n *guardSession) offer(o *agentv1.GuardOrder) {
	select {
	case n.outbox <- o:
	default:
	}
}

// send is the stream's only sender. A broken stream also ends its receiver.
func (n *guardSession) send(stream agentv1.Guards_AttachServer) {
	for {
		select {
		case o := <-n.outbox:
			if stream.Send(o) != nil {
				return
			}
		case <-n.done:
			return
		}
	}
}

func (l *guardSessions) receive(k key, n *guardSession, stream agentv1.Guards_AttachServer) error {
	for {
		m, err := stream.Recv()
		if err != nil {
			return err
		}
		switch m := m.GetKind().(type) {
		case *agentv1.GuardMessage_Ask:
			n.set(func() { n.request, n.requestedAt = m.Ask, time.Now() })
			l.prove(k, n)
		case *agentv1.GuardMessage_Status:
			l.recordStatus(k, n, m.Status)
		case *agentv1.GuardMessage_Result:
			l.recordStatus(k, n, m.Result.GetStatus())
			n.answer(m.Result)
		}
	}
}

// prove answers the guard's last request from the current grant.
func (l *guardSessions) prove(k key, n *guardSession) {
	n.mu.Lock()
	request, received := n.request, n.requestedAt
	n.mu.Unlock()
	p := l.effector.proof(k, request, time.Now())
	if p == nil || request.GetSeq() == 0 || !l.effector.grants.issue(recipient{k, n}, p, received) {
		return
	}
	p.Seq = request.GetSeq()
	n.offer(&agentv1.GuardOrder{Kind: &agentv1.GuardOrder_Proof{Proof: p}})
}

// push answers every guard again after a change of the grant.
func (l *guardSessions) push() {
	for k, n := range l.all() {
		l.prove(k, n)
	}
}

// all returns the sessions that are open now.
func (l *guardSessions) all() map[key]*guardSession {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.open)
}

// reporting returns the open sessions, and those that have timed out within a minute.
func (l *guardSessions) reporting() map[key]*guardSession {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.timedOut, func(_ key, n *guardSession) bool { _, age := n.report(); return age > time.Minute })
	all := maps.Clone(l.open)
	maps.Copy(all, l.timedOut)
	return all
}

func (l *guardSessions) add(k key, n *guardSession) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[k] = n
	delete(l.timedOut, k)
}

func (l *guardSessions) remove(k key, n *guardSession) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[k] == n {
		delete(l.open, k)
		if _, age := n.report(); age > l.effector.overdue() {
			l.timedOut[k] = n
		}
	}
}

func (n *guardSession) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (l *guardSessions) recordStatus(k key, n *guardSession, s *agentv1.GuardStatus) {
	if s != nil {
		n.set(func() { n.status, n.reportedAt = s, time.Now() })
		l.effector.grants.invalidate(recipient{k, n}, s)
		if showsSymptoms(s, false) {
			l.effector.noteSymptom()
		}
		if !s.GetConfirmsPledges() { // A newer guard refuses stale pledges itself. Its volume may be that of a deleted Dataset.
			l.effector.cfg.Pledges.Saw(&agentv1.DatasetKey{Namespace: k.namespace, Name: k.name}, s.GetEpoch())
		}
	}
}

func (n *guardSession) lastRequest() *agentv1.ProofRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.request
}

// report returns the guard's last status and its age.
func (n *guardSession) report() (*agentv1.GuardStatus, time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status, time.Since(n.reportedAt)
}

// lastRequest returns the last request of a dataset's guard, or nil if the guard is not attached.
func (l *guardSessions) lastRequest(k key) *agentv1.ProofRequest {
	l.mu.Lock()
	n := l.open[k]
	l.mu.Unlock()
	if n == nil {
		return nil
	}
	return n.lastRequest()
}

func (n *guardSession) answer(r *agentv1.GuardResult) {
	n.mu.Lock()
	reply := n.results[r.GetId()]
	delete(n.results, r.GetId())
	n.mu.Unlock()
	if reply != nil {
		reply <- r
	}
}

// Host returns the guard of a dataset, connected or not.
func (l *guardSessions) Host(namespace, name string) guardclient.Host {
	return host{l, key{namespace, name}}
}

type host struct {
	sessions *guardSessions
	key      key
}

func (h host) session() *guardSession {
	h.sessions.mu.Lock()
	defer h.sessions.mu.Unlock()
	return h.sessions.open[h.key]
}

// Status returns the guard's latest status, unless the guard is silent.
func (h host) Status() (*agentv1.GuardStatus, string, bool) {
	n := h.session()
	if n == nil {
		return nil, "", false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	age := time.Since(n.reportedAt)
	switch {
	case n.status == nil || age > guardSilenceTimeout:
		return nil, "", false
	case age > guardStallTimeout:
		s := proto.CloneOf(n.status)
		s.Enforcing = false
		return s, n.address, true
	}
	return n.status, n.address, true
}

// lastReport returns the guard's last status, its age and the database's address. The status is
// nil while no guard is connected, unless its session has timed out.
func (h host) lastReport() (status *agentv1.GuardStatus, age time.Duration, address string) {
	h.sessions.mu.Lock()
	n := cmp.Or(h.sessions.open[h.key], h.sessions.timedOut[h.key])
	h.sessions.mu.Unlock()
	if n == nil {
		return nil, 0, ""
	}
	status, age = n.report()
	return status, age, n.address
}

// Do sends the newest proof and then the command, in this order, and waits.
func (h host) Do(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.GuardResult, error) {
	n := h.session()
	if n == nil {
		return nil, errDetached
	}
	cmd.Id = h.sessions.effector.cfg.Replica + "/" + strconv.FormatInt(started, 36) + "/" + strconv.FormatUint(commands.Add(1), 10)
	reply := make(chan *agentv1.GuardResult, 1)
	n.set(func() { n.results[cmd.Id] = reply })
	defer n.set(func() { delete(n.results, cmd.Id) })
	h.sessions.prove(h.key, n)
	select {
	case n.outbox <- &agentv1.GuardOrder{Kind: &agentv1.GuardOrder_Command{Command: cmd}}:
	default:
		return nil, errors.New("tripod-guard in the database pod is not accepting commands from the agent. Check the pod's log")
	}
	select {
	case r := <-reply:
		return r, nil
	case <-n.done:
		return nil, errDetached
	case <-ctx.Done():
		return nil, fmt.Errorf("tripod-guard in the database pod has not finished the command: %w", ctx.Err())
	}
}

// started distinguishes the commands of two processes in the same pod.
var started = time.Now().UnixNano()
