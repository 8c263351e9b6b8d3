package divergence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	// auditPatience bounds how long a member that has just started keeps clients waiting for its first
	// comparison, and how long the others may take for the hash of a small database.
	auditPatience = 3 * time.Second
	// slowestHash is the rate, in bytes per second, of a hash that reads every page from the disk.
	slowestHash = 10 << 20
	// auditPause spaces comparisons within that time: each reads the whole state.
	auditPause = 100 * time.Millisecond
	// auditRetry is the pause after one that decided nothing; it grows.
	auditRetry = time.Second
)

// Auditor compares the key-value state of this member with that of the others, at
// the start and then now and then. bbolt has no checksums: a bit that is flipped
// inside a value looks like another value. A member that differs from a majority
// that agrees stops, and is filled by the others.
type Auditor struct {
	self    string
	dir     string
	machine *fsm.Machine
	peers   *peering.Peers
	// Voters are those of the present configuration, self included.
	Voters   func() []raft.Server
	interval time.Duration
	log      *slog.Logger

	// first is closed when the first comparison is over, or was not to be had.
	first chan struct{}
	alarm atomic.Pointer[string]
	// Traces compares what was applied, much more often.
	Traces *comparer
}

func NewAuditor(cfg settings.Config, m *fsm.Machine, p *peering.Peers) *Auditor {
	a := &Auditor{self: cfg.Name, dir: cfg.DataDir, machine: m, peers: p, interval: cfg.AuditInterval, log: cfg.Logger, first: make(chan struct{})}
	a.Traces = &comparer{
		self: cfg.Name, machine: m, peers: p, log: cfg.Logger,
		interval: cfg.CompareInterval, unlike: make(chan struct{}, 1),
	}
	return a
}

// Await returns when the data that this member started with has been compared, or
// ctx is done. It fails with ErrHalted in a member that was stopped for its data: who
// waited would read them before it has ended.
func (a *Auditor) Await(ctx context.Context) error {
	select {
	case <-a.first:
		if a.machine.Halted.Load() || a.machine.Admission.Doubted() {
			return storeerr.ErrHalted
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *Auditor) Run(ctx context.Context) {
	a.begin(ctx)
	close(a.first)
	for pause := auditRetry; ; {
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		pause = backoff.Exponential{Max: a.interval}.Next(pause)
		if a.audit(ctx) {
			pause = a.interval
		}
	}
}

// begin compares what was there at the start.
func (a *Auditor) begin(ctx context.Context) {
	if a.machine.KV.Rev() <= 1 || !a.machine.Admission.Whole() {
		return // it has nothing that could have been altered, or nothing that it relies on
	}
	ctx, cancel := context.WithTimeout(ctx, auditPatience)
	defer cancel()
	a.Traces.compare(ctx)
	for !a.audit(ctx) {
		if retry.Sleep(ctx, auditPause) != nil {
			return
		}
	}
}

// describeChecksums lists the members by the checksum of their data.
func describeChecksums(members map[held][]string) string {
	var parts []string
	for data, names := range members {
		part := fmt.Sprintf("checksum %08x on %s", data.Hash, strings.Join(names, " and "))
		if data.levelsDiffer {
			part += " with a different feature level history"
		}
		parts = append(parts, part)
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// audit is true when it was decided whether this member holds what a majority does.
func (a *Auditor) audit(ctx context.Context) bool {
	if !a.machine.Admission.Whole() {
		return false
	}
	hash, _, err := a.machine.Hashes().HashByRev(a.machine.KV.Rev())
	if err != nil {
		return false // compacted meanwhile
	}
	_, used := a.machine.Size()
	ctx, cancel := context.WithTimeout(ctx, auditPatience+time.Duration(used/slowestHash)*time.Second)
	defer cancel()
	own := held{KeyValueHash: hash}
	voters := a.Voters()
	members := map[held][]string{own: {a.self}}
	for answer := range a.ask(ctx, voters, hash) {
		members[answer.held] = append(members[answer.held], answer.member)
		if len(members[answer.held]) > len(voters)/2 {
			cancel() // the others need not be waited for
		}
	}
	if theirs, agree := judge(members, len(voters)); agree {
		if theirs != own {
			a.stop(own, theirs, members[theirs])
		}
		a.alarm.Store(nil)
		return true
	}
	if len(members) > 1 {
		text := fmt.Sprintf("the hub members' data differs at revision %d, and no majority agrees on which is correct (%s). "+
			"Compare each member's data with a backup",
			own.Revision, describeChecksums(members))
		if a.alarm.Swap(&text) == nil {
			a.log.Error("the hub members' data differs, so at least one member's database may be corrupt", "error", text)
		}
	}
	return false
}

// held is what a member holds, to be compared.
type held struct {
	mvcc.KeyValueHash
	// levelsDiffer: other entries have raised the level of the command set there
	// than here. Raising it makes no revision, so the hash does not have it.
	levelsDiffer bool
}

type memberHash struct {
	held
	member string
}

// ask gives the hashes of the other voters that are comparable to own. The channel
// is closed when all have answered or ctx is done.
func (a *Auditor) ask(ctx context.Context, voters []raft.Server, own mvcc.KeyValueHash) <-chan memberHash {
	answers := make(chan memberHash, len(voters))
	var asking sync.WaitGroup
	for _, voter := range voters {
		name := string(voter.ID)
		if name == a.self {
			continue
		}
		asking.Go(func() {
			hash, ok := a.hashOf(ctx, name, own.Revision)
			if !ok || hash.CompactRevision != own.CompactRevision {
				return
			}
			applied, raised := a.machine.Applied.Load(), a.machine.Raised().RaisedAt()
			if theirs, err := a.peers.Standing(ctx, name); err == nil && theirs.GetUnadmitted() == "" {
				answers <- memberHash{held{hash, differ(applied, raised, theirs.GetAppliedIndex(), theirs.GetRaisedAt())}, name}
			}
		})
	}
	go func() {
		asking.Wait()
		close(answers)
	}()
	return answers
}

// hashOf asks a member, again while it has not applied revision.
func (a *Auditor) hashOf(ctx context.Context, name string, revision int64) (mvcc.KeyValueHash, bool) {
	for {
		conn, err := a.peers.Ready(ctx, name)
		if err != nil {
			return mvcc.KeyValueHash{}, false
		}
		r, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		if err == nil {
			return mvcc.KeyValueHash{Hash: r.Hash, CompactRevision: r.CompactRevision, Revision: r.HashRevision}, true
		}
		if !errors.Is(rpctypes.Error(err), rpctypes.ErrFutureRev) {
			return mvcc.KeyValueHash{}, false
		}
		if retry.Sleep(ctx, peering.RetryPause) != nil {
			return mvcc.KeyValueHash{}, false
		}
	}
}

// Differences say, in words, that members hold different data and no majority agrees.
func (a *Auditor) Differences() []string {
	for _, alarm := range []*atomic.Pointer[string]{&a.Traces.alarm, &a.alarm} {
		if text := alarm.Load(); text != nil {
			return []string{*text}
		}
	}
	return nil
}

// stop ends this member, with what it holds and what it should.
func (a *Auditor) stop(own, theirs held, members []string) {
	slices.Sort(members)
	levels := ""
	if theirs.levelsDiffer {
		levels = fmt.Sprintf(". Their records of the upgrade to feature level %d differ", a.machine.Level())
	}
	a.machine.Forget(fmt.Sprintf(
		"the data of hub member %q in %s is treated as corrupt, because it differs from that of members %s (checksum %08x instead of %08x at revision %d)%s",
		a.self, a.dir, strings.Join(members, " and "), own.Hash, theirs.Hash, own.Revision, levels))
}

// differ says whether two members disagree on what raised the level. applied is
// how far each was before raised was read: what it lacks it may not have reached.
func differ(applied1 uint64, raised1 []uint64, applied2 uint64, raised2 []uint64) bool {
	for i := range max(len(raised1), len(raised2)) {
		switch {
		case i >= len(raised1):
			if raised2[i] <= applied1 {
				return true
			}
		case i >= len(raised2):
			if raised1[i] <= applied2 {
				return true
			}
		case raised1[i] != raised2[i]:
			return true
		}
	}
	return false
}
