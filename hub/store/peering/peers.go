package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Peers calls MemberService of the other members.
type Peers struct {
	tls     *tls.Config
	roots   func() *x509.CertPool
	dial    func(ctx context.Context, address string) (net.Conn, error)
	address func(name string) (string, bool)
	limit   int

	mu sync.Mutex
	// conns by name, and where each leads to.
	conns     map[string]*grpc.ClientConn
	addresses map[string]string
	// abandoned connections end when their timer fires.
	abandoned map[*grpc.ClientConn]*time.Timer
}

// abandonAfter is how long calls to a leader that was replaced may still take. A
// machine that lost its power does not say that it will never answer.
const abandonAfter = 300 * time.Millisecond

func NewPeers(cfg settings.Config, book *fsm.Book) *Peers {
	return &Peers{
		tls: cfg.TLS, roots: cfg.TrustedRoots(), dial: cfg.Dial, limit: cfg.MaxRequestBytes,
		conns: map[string]*grpc.ClientConn{}, addresses: map[string]string{}, abandoned: map[*grpc.ClientConn]*time.Timer{},
		address: func(name string) (string, bool) {
			m, ok := book.Lookup(name)
			return m.PeerAddress, ok
		},
	}
}

func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	for conn, timer := range p.abandoned {
		timer.Stop()
		_ = conn.Close()
	}
}

// Abandon ends the calls to a leader that has been replaced: reads are asked of
// the new one, and the fate of writes is unknown.
func (p *Peers) Abandon(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	conn, ok := p.conns[name]
	if !ok {
		return
	}
	delete(p.conns, name)
	p.abandoned[conn] = time.AfterFunc(abandonAfter, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.abandoned, conn)
		_ = conn.Close()
	})
}

func (p *Peers) conn(name string) (*grpc.ClientConn, error) {
	address, known := p.address(name)
	p.mu.Lock()
	defer p.mu.Unlock()
	conn, ok := p.conns[name]
	if ok && (!known || p.addresses[name] == address) {
		return conn, nil
	}
	if !known {
		return nil, fmt.Errorf("the hub has no address for member %q. Add it with tripodctl hub add", name)
	}
	if ok {
		// A member of that name has joined at another address.
		_ = conn.Close()
		delete(p.conns, name)
	}
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(credentials.NewTLS(clientTLS(p.tls, p.roots, name))),
		grpc.WithContextDialer(p.dial),
		grpc.WithDefaultCallOptions(grpc.MaxCallSendMsgSize(2*p.limit), grpc.MaxCallRecvMsgSize(maxResponseBytes)),
		grpc.WithStaticStreamWindowSize(StreamWindow),
		grpc.WithStaticConnWindowSize(ConnectionWindow),
		grpc.WithConnectParams(reconnect),
		grpc.WithKeepaliveParams(keepaliveParams),
	)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to member %q: %w", name, err)
	}
	p.conns[name], p.addresses[name] = conn, address
	return conn, nil
}

// Ready returns a connection that is up. Until then nothing has been sent.
func (p *Peers) Ready(ctx context.Context, name string) (*grpc.ClientConn, error) {
	conn, err := p.conn(name)
	if err != nil {
		return nil, err
	}
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return conn, nil
		case connectivity.TransientFailure, connectivity.Shutdown:
			return nil, storeerr.ErrNotLeader
		case connectivity.Idle:
			conn.Connect()
		}
		if !conn.WaitForStateChange(ctx, state) {
			return nil, storeerr.OfContext(ctx)
		}
	}
}

func (p *Peers) Propose(ctx context.Context, leader string, data []byte) (result *fsm.Result, proposed bool, err error) {
	conn, err := p.Ready(ctx, leader)
	if err != nil {
		return nil, false, err
	}
	resp, err := raftlogv1.NewMemberServiceClient(conn).Propose(ctx, &raftlogv1.ProposeRequest{Command: data})
	if err != nil {
		if ctx.Err() != nil {
			return nil, true, storeerr.OfContext(ctx)
		}
		return nil, true, storeerr.ErrOutcomeUnknown
	}
	failure := status.ErrorProto(&statusProto{Code: int32(resp.GetErrorCode()), Message: resp.GetErrorMessage()})
	switch resp.GetOutcome() {
	case raftlogv1.Outcome_OUTCOME_APPLIED:
		result, err := decodeResult(data, resp, failure)
		return result, true, err
	case raftlogv1.Outcome_OUTCOME_NOT_PROPOSED:
		if codes.Code(resp.GetErrorCode()) == codes.ResourceExhausted {
			return nil, false, failure
		}
		return nil, false, storeerr.ErrNotLeader
	default:
		return nil, true, storeerr.ErrOutcomeUnknown
	}
}

// decodeResult reads the leader's answer; the response type follows from the
// command.
func decodeResult(data []byte, resp *raftlogv1.ProposeResponse, failure error) (*fsm.Result, error) {
	result := &fsm.Result{Index: resp.GetIndex(), Term: resp.GetTerm(), Err: failure}
	if failure != nil || len(resp.GetResponse()) == 0 {
		return result, nil
	}
	var command raftlogv1.Command
	if err := proto.Unmarshal(data, &command); err != nil {
		return nil, fmt.Errorf("cannot decode the write that is forwarded to the hub leader: %w", err)
	}
	switch command.GetOp().(type) {
	case *raftlogv1.Command_Put:
		result.Response = &pb.PutResponse{}
	case *raftlogv1.Command_DeleteRange:
		result.Response = &pb.DeleteRangeResponse{}
	case *raftlogv1.Command_Txn:
		result.Response = &pb.TxnResponse{}
	case *raftlogv1.Command_Compact:
		result.Response = &pb.CompactionResponse{}
	case *raftlogv1.Command_LeaseGrant:
		result.Response = &pb.LeaseGrantResponse{}
	case *raftlogv1.Command_LeaseRevoke:
		result.Response = &pb.LeaseRevokeResponse{}
	case *raftlogv1.Command_LeaseCheckpoint:
		result.Response = &pb.LeaseCheckpointResponse{}
	case *raftlogv1.Command_Alarm:
		result.Response = &pb.AlarmResponse{}
	default:
		return result, nil
	}
	if err := result.Response.Unmarshal(resp.GetResponse()); err != nil {
		return nil, fmt.Errorf("cannot decode the leader's response: %w", err)
	}
	return result, nil
}

func (p *Peers) ReadIndex(ctx context.Context, leader string, mine *raftlogv1.Allegiance) (uint64, bool) {
	conn, err := p.Ready(ctx, leader)
	if err != nil {
		return 0, false
	}
	resp, err := raftlogv1.NewMemberServiceClient(conn).ReadIndex(ctx, &raftlogv1.ReadIndexRequest{Allegiance: mine})
	if err != nil || !resp.GetConfirmed() {
		return 0, false
	}
	return resp.GetIndex(), true
}

// Standing asks a member how far it is.
func (p *Peers) Standing(ctx context.Context, name string) (*raftlogv1.StandingResponse, error) {
	conn, err := p.conn(name)
	if err != nil {
		return nil, err
	}
	return raftlogv1.NewMemberServiceClient(conn).Standing(ctx, &raftlogv1.StandingRequest{})
}

// AdmitOlder asks a member whose program does not know admissions yet. It cannot take a
// vote; but if the asker has none, by a linearizable read, it is let in by that.
func (p *Peers) AdmitOlder(ctx context.Context, name string, r *raftlogv1.AdmitRequest) (*raftlogv1.AdmitResponse, error) {
	conn, err := p.conn(name)
	if err != nil {
		return nil, err
	}
	list, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return nil, fmt.Errorf("cannot ask member %q for the members: %w", name, err)
	}
	for _, m := range list.Members {
		if m.Name != r.GetMember() {
			continue
		}
		if !m.IsLearner {
			return &raftlogv1.AdmitResponse{Waits: fmt.Sprintf(
				"the hub leader %s runs an older tripod-hub that cannot readmit members. Upgrade the leader, "+
					"or transfer the leadership to an upgraded member (tripodctl hub transfer)", name)}, nil
		}
		now, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return nil, fmt.Errorf("cannot ask member %q for the hub's replication progress: %w", name, err)
		}
		return &raftlogv1.AdmitResponse{Term: now.RaftTerm, Index: now.RaftIndex}, nil
	}
	return &raftlogv1.AdmitResponse{Waits: fmt.Sprintf("the hub has no member %q. Add it with tripodctl hub add", r.GetMember())}, nil
}

// Admit asks a member to be let into the hub.
func (p *Peers) Admit(ctx context.Context, name string, r *raftlogv1.AdmitRequest) (*raftlogv1.AdmitResponse, error) {
	conn, err := p.conn(name)
	if err != nil {
		return nil, err
	}
	return raftlogv1.NewMemberServiceClient(conn).Admit(ctx, r)
}

// Compare asks a member for its trace; false when it does not say.
func (p *Peers) Compare(ctx context.Context, name string, request *raftlogv1.CompareRequest) (fsm.Trace, bool) {
	conn, err := p.conn(name)
	if err != nil {
		return fsm.Trace{}, false
	}
	answer, err := raftlogv1.NewMemberServiceClient(conn).Compare(ctx, request)
	return fsm.TraceOf(answer.GetTrace()), err == nil && answer.GetTrace() != nil
}

// RetryPause spaces attempts that failed without anything being proposed, so
// that a leader which is just being replaced is not asked in a tight loop.
const RetryPause = 10 * time.Millisecond

type statusProto = spb.Status

// maxResponseBytes bounds what a member reads from another; transactions may
// return many keys.
const maxResponseBytes = 1 << 30

// What a side of a connection may have sent that the other has not read yet, in bytes:
// of one call, and of all. They are fixed because gRPC finds windows out by a ping for
// each answer that is waited for: two system calls on either side.
const (
	StreamWindow     = 2 << 20
	ConnectionWindow = 8 << 20
)

var (
	reconnect = grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		MinConnectTimeout: 2 * time.Second,
	}
	keepaliveParams = keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}
)
