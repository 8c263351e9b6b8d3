package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/datadir"
	"tripod.dev/tripod/hub/store/diskspace"
	"tripod.dev/tripod/hub/store/divergence"
	"tripod.dev/tripod/hub/store/election"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/logbridge"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// handOver bounds how long a leader that shuts down waits for another to take
// over.
const handOver = 2 * time.Second

// replyElections is how many election time-outs Raft waits for an answer before
// it dials a member anew: one that lost its power left its connections open.
const replyElections = 6

// appendsInFlight is how many appends may await their answers from one follower. Between regions, lease renewals and commit
// notifications alone fill Raft's default of two, and each commit of a failover would then wait for a second round trip.
const appendsInFlight = 4

// Store is one member's part of the replicated store. All methods may be called
// concurrently, from New until Run has returned.
type Store struct {
	// State is what this member has applied.
	*State

	cfg       Config
	log       *slog.Logger
	machine   *fsm.Machine
	raft      *raft.Raft
	disk      *datadir.Dir
	transport *peering.ConfirmingTransport
	layer     *peering.StreamLayer
	space     *diskspace.Space
	peers     *peering.Peers
	leaders   *election.LeaderWatch
	reader    *reader
	proposer  *proposer
	leases    *Leases
	auditor   *divergence.Auditor
	book      *fsm.Book
	intro     *peering.Introduction
	raiser    *raiser
	patience  *election.Patience
	newcomer  *newcomer
	queue     election.Queue
	// changing orders this member's changes of the membership.
	changing sync.Mutex
}

// New opens or creates the member's data and joins Raft. On success the caller
// must call Run, which owns closing.
func New(cfg Config) (*Store, error) {
	s, err := open(cfg)
	// Other members have what is lost here. Who is alone keeps what there is.
	if !errors.Is(err, datadir.ErrLostLog) {
		return s, err
	}
	if len(cfg.Members) <= 2 {
		return s, fmt.Errorf("%w. To recover, %s", err, storeerr.StartAfresh)
	}
	cfg.WithDefaults().Logger.Error("this hub member's data is unusable and was moved aside. The member will resynchronize from the other members",
		"member", cfg.Name, "error", err)
	if _, err := admission.Create(cfg.DataDir, admission.Record{Stage: admission.Discarded, Why: datadir.ErrLostLog.Error()}); err != nil {
		return nil, err
	}
	return open(cfg)
}

func open(cfg Config) (*Store, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = cfg.Logger.With("member", cfg.Name)
	metrics := fsm.NewMetrics()
	disk, err := datadir.Open(cfg)
	if err != nil {
		return nil, err
	}
	machine, err := fsm.Open(cfg, metrics)
	if err != nil {
		return nil, errors.Join(err, disk.Close())
	}
	s := &Store{State: machine.State(), cfg: cfg, log: cfg.Logger, machine: machine, disk: disk, space: disk.Space}
	disk.Log.Fail = machine.Halt
	if err := errors.Join(disk.Reconcile(machine), disk.Recall()); err != nil {
		return nil, errors.Join(err, machine.Close(), disk.Close())
	}
	machine.Admission = disk.Admission
	if err := join(s, metrics); err != nil {
		return nil, errors.Join(err, machine.Close(), disk.Close())
	}
	if err := registerMetrics(metrics, cfg.Registerer, s); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// join wires the parts of s together and starts Raft.
func join(s *Store, metrics *fsm.Metrics) error {
	cfg := s.cfg
	s.space.InUse = s.inUse
	s.book = &fsm.Book{Machine: s.machine, First: cfg.Members}
	s.intro = peering.NewIntroduction(s.machine.Lineage, s.rememberBehind)
	s.intro.Levels = s.machine.Tells
	s.intro.Admission, s.intro.Forget = s.disk.Admission, s.machine.Forget
	s.intro.Acquaintances = admission.OpenAcquaintances(cfg.DataDir, s.log)
	s.raiser = &raiser{store: s, log: s.log}
	behind, err := datadir.RecallBehind(cfg.DataDir)
	if err != nil {
		return err
	}
	s.intro.Behind.Store(behind)
	if s.layer, err = peering.NewStreamLayer(cfg, s.book, s.intro); err != nil {
		return err
	}
	s.transport = peering.NewConfirmingTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s.layer, MaxPool: 3, Timeout: replyElections * cfg.Timing.Election, Logger: logbridge.RaftLogTo(s.log), MsgpackUseNewTimeFormat: true,
		MaxRPCsInFlight: appendsInFlight,
	}), s.disk.Recent.Early.Await)
	s.transport.Heard, s.machine.OnCommit = s.intro.Acquaintances.Heard, s.transport.NotifyCommit
	s.transport.Idle = peering.IdleAppends{Interval: cfg.Timing.IdleAppend, EntryAfter: s.disk.Recent.EntryAfter}
	changes := make(chan bool, 64)
	cfg.Dial = s.layer.Router.Dial
	s.peers = peering.NewPeers(cfg, s.book)
	s.auditor = divergence.NewAuditor(cfg, s.machine, s.peers)
	s.leaders = election.NewLeaderWatch(cfg.Timing.Election, s.machine, changes, s.log)
	s.leaders.Replaced, s.leaders.Intro, s.leaders.Self = s.peers.Abandon, s.intro, cfg.Name
	s.leaders.Queue = &s.queue
	s.reader = newReader()
	s.proposer = &proposer{
		self: cfg.Name, machine: s.machine, leaders: s.leaders, peers: s.peers, space: s.space,
		queue: &s.queue, timeout: cfg.RequestTimeout, limit: cfg.MaxRequestBytes + 4096, metrics: metrics, intro: s.intro,
	}
	s.leases = &Leases{
		self: cfg.Name, machine: s.machine, leaders: s.leaders, reader: s.reader, peers: s.peers,
		local: s.proposer.local, timeout: cfg.RequestTimeout, log: s.log,
	}
	s.machine.Lessor.SetCheckpointer(func(ctx context.Context, cp *pb.LeaseCheckpointRequest) error {
		_, err := s.proposer.propose(ctx, commandset.LeaseCheckpoint(cp))
		return err
	})
	ballots := election.NewBallots(s.transport, cfg.Timing.Heartbeat, s.disk.Admission)
	ballots.Heard = s.intro.Acquaintances.Heard
	s.raft, err = s.disk.Start(cfg, s.machine, ballots, changes)
	if err != nil {
		return errors.Join(err, ballots.Close())
	}
	ballots.Raft.Store(s.raft)
	s.leaders.Raft, s.leaders.Propose, s.leaders.Ended = s.raft, s.proposer.propose, s.transport.EndWaits
	s.proposer.raft = s.raft
	s.patience = &election.Patience{Self: raft.ServerID(cfg.Name), Heartbeat: cfg.Timing.Heartbeat, Admission: s.disk.Admission, Raft: s.raft, Log: s.log}
	s.newcomer = &newcomer{store: s, admission: s.disk.Admission, introduced: &ballots.Introduced}
	s.auditor.Voters, s.auditor.Traces.Voters = s.voters, s.voters
	r := s.reader
	r.self, r.raft, r.logs, r.machine, r.leaders = raft.ServerID(cfg.Name), s.raft, s.disk.Recent, s.machine, s.leaders
	r.admission = s.disk.Admission
	r.queue, r.peers, r.transport, r.timeout, r.metrics = &s.queue, s.peers, s.transport, cfg.RequestTimeout, metrics
	return nil
}

// voters are those of the present configuration, self included.
func (s *Store) voters() []raft.Server {
	// Raft gives everybody the same slice.
	servers := slices.Clone(s.raft.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(servers, func(m raft.Server) bool { return m.Suffrage != raft.Voter })
}

// Run serves until ctx is done or the member cannot go on, and returns when
// everything is closed. A leader first hands over to another member.
func (s *Store) Run(ctx context.Context) error {
	background, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	for _, run := range []func(context.Context){s.leaders.Run, s.monitorLinks, s.reader.run, s.leases.run, s.space.Run, s.keepQuota, newCompactor(s, s.cfg).run,
		s.yield, s.auditor.Run, s.auditor.Traces.Run, s.retire, s.raiser.run, s.patience.Run, s.newcomer.run, s.intro.Acquaintances.Run, s.machine.ReleasePages} {
		wg.Go(func() { run(background) })
	}
	var failure error
	select {
	case <-ctx.Done():
	case failure = <-s.machine.HaltErr:
		s.log.Error("this hub member's database is stopping because of an error", "error", failure)
	}
	s.handOver()
	// Raft first: what waits for it returns then.
	err := s.shutdownRaft()
	stop()
	wg.Wait()
	return errors.Join(failure, err, s.closeFiles())
}

// close undoes New.
func (s *Store) close() error {
	return errors.Join(s.shutdownRaft(), s.closeFiles())
}

// shutdownRaft stops Raft while no replication is left waiting in the transport.
func (s *Store) shutdownRaft() error {
	s.queue.Close(handOver)
	s.transport.Shut()
	return s.raft.Shutdown().Error()
}

func (s *Store) closeFiles() error {
	s.peers.Close()
	return errors.Join(s.transport.Close(), s.machine.Close(), s.disk.Close())
}

func (s *Store) handOver() {
	if s.raft.State() != raft.Leader || len(s.raft.GetConfiguration().Configuration().Servers) < 2 {
		return
	}
	done := make(chan error, 1)
	go func() { done <- s.raft.LeadershipTransfer().Error() }()
	select {
	case err := <-done:
		if err != nil {
			s.log.Info("cannot transfer the hub leadership before shutdown, so the other members must elect a new leader", "error", err)
		}
	case <-time.After(handOver):
	}
}

// yield gives leadership away while this member is short of disk space: the
// others may have some.
func (s *Store) yield(ctx context.Context) {
	tick := time.NewTicker(yieldInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if s.space.Low.Load() && s.IsLeader() {
				s.handOver()
			}
		}
	}
}

const yieldInterval = 15 * time.Second

// Propose commits a command through the leader and returns its result once it
// is applied on this member. The error is the command's own refusal, or one of
// this package's. After ErrOutcomeUnknown, ErrTimeout or a context error the
// command may still be committed.
func (s *Store) Propose(ctx context.Context, op Op) (*Result, error) {
	return s.proposer.propose(ctx, op)
}

// ProposeRenewal commits a lease renewal; it works on the leader only
// (ErrNotLeader), and returns when it is applied here.
func (s *Store) ProposeRenewal(ctx context.Context, r *raftlogv1.LeaseRenewal) (RenewalApplied, error) {
	return s.proposer.renewal(ctx, r)
}

// Linearize returns when local reads include every write that any member
// acknowledged before the call.
func (s *Store) Linearize(ctx context.Context) error { return s.reader.linearize(ctx) }

// AwaitAudit returns when the data that this member started with have been
// compared with those of the others, or that took too long because they cannot be
// reached. Until then nothing should be served from them.
func (s *Store) AwaitAudit(ctx context.Context) error { return s.auditor.Await(ctx) }

// VerifyLeader proves by a majority that this member still leads (ErrNotLeader).
func (s *Store) VerifyLeader(ctx context.Context) error { return s.reader.verify(ctx) }

// Barrier returns when this leader has applied everything committed before the
// call (ErrNotLeader on other members).
func (s *Store) Barrier(ctx context.Context) error {
	if !s.IsLeader() {
		return ErrNotLeader
	}
	return s.reader.linearize(ctx)
}

// Subscribe returns a channel that always holds the newest leadership not yet
// read, beginning with the present one; it is closed when ctx is done.
func (s *Store) Subscribe(ctx context.Context) <-chan Leadership { return s.leaders.Subscribe(ctx) }

// Leadership returns what this member knows now.
func (s *Store) Leadership() Leadership {
	l, _ := s.leaders.Get()
	return l
}

// IsLeader says whether this member leads and has passed its barrier.
func (s *Store) IsLeader() bool { return s.leaders.Leading() }

// Leases is the etcd leases.
func (s *Store) Leases() *Leases { return s.leases }

// Membership is the members and who leads them.
func (s *Store) Membership() *Membership { return &Membership{store: s} }

// Maintenance looks after the local database.
func (s *Store) Maintenance() *Maintenance { return &Maintenance{store: s} }

// RegisterMemberService puts the calls among members on a gRPC server, which
// must admit only members' certificates to them.
func (s *Store) RegisterMemberService(r grpc.ServiceRegistrar) {
	raftlogv1.RegisterMemberServiceServer(r,
		memberService{proposer: s.proposer, reader: s.reader, leases: s.leases, standing: s.standing, admit: s.admit, compare: s.auditor.Traces.Answer})
}

// Enter keeps the member's files open until Leave; it fails (ErrStopped) when the
// store has stopped. Who reads KV or Maintenance enters first, for no longer than a
// request takes.
func (s *Store) Enter() error { return s.machine.Readers.Enter() }

// Leave undoes Enter.
func (s *Store) Leave() { s.machine.Readers.Leave() }
