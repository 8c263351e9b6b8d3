package scenario

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

const (
	// outageTimeout is how long a round waits for writes to resume before it repairs the lab.
	outageTimeout = 30 * time.Second
	// observation is the least time for which a round keeps the fault in force. It includes
	// the end of a lease and a change of the sync set, either of which may pause writes again.
	observation = 12 * time.Second
	// trialClientPause keeps the clients of two systems from saturating a small machine.
	trialClientPause = 200 * time.Millisecond
)

// failureTrial injects single failures into Tripod and, unless that is nil, into a peer in the same lab.
type failureTrial struct {
	fleet    *Fleet
	peer     Peer
	journals string
}

// trialClients are the clients of one round. Both systems have a write probe and the same ledger clients.
type trialClients struct {
	business     *Business
	ours, theirs probedSystem
	stop         func()
}

// probedSystem is a system under a write probe.
type probedSystem struct {
	probe   *traffic.WriteProbe
	address func(center string) string
}

// measure injects the failure under load, repairs the lab and audits the ledger. The hub's leader is
// in the affected center if withLeader is set, and otherwise in the other center of that region.
func (t failureTrial) measure(ctx context.Context, row failureRow, withLeader bool) (round failureRound, err error) {
	x, f := row.failure, t.fleet
	r, err := t.prepare(ctx, x, withLeader)
	if err != nil {
		return round, err
	}
	clients, err := t.startClients(ctx, r)
	if err != nil {
		return round, err
	}
	defer clients.stop()
	if err := clients.business.AwaitTransfers(ctx, 100, time.Minute); err != nil {
		return round, err
	}
	effect, err := t.inject(ctx, row, r)
	if err != nil {
		return round, err
	}
	if round, err = t.observe(ctx, row, r, clients, effect); err != nil {
		return round, err
	}
	f.tell(fmt.Sprintf("pause: %.3f s; peer: %.3f s; through DNS: %.3f s; phases: %v",
		round.ours.pause.Seconds(), round.theirs.pause.Seconds(), round.clientPause.Seconds(), round.phases))
	if t.peer != nil {
		err = t.peer.Repair(ctx, row.component, x.affected(r))
	}
	if err := errors.Join(err, x.repair(ctx, f, r)); err != nil {
		return round, err
	}
	round.audit, err = clients.business.AwaitCopies(ctx, 2*time.Minute)
	return round, err
}

// prepare returns when both systems have their primary and their synchronous standby in the same centers.
func (t failureTrial) prepare(ctx context.Context, x failure, withLeader bool) (roles, error) {
	r, err := x.awaitRoles(ctx, t.fleet)
	if err == nil && t.peer != nil {
		err = t.peer.AwaitRoles(ctx, r.primary, r.standby)
	}
	if err != nil {
		return r, err
	}
	if x.ofPrimary == withLeader {
		return r, t.fleet.LeadFrom(ctx, r.primary)
	}
	return r, t.fleet.LeadFrom(ctx, r.standby)
}

func (t failureTrial) startClients(ctx context.Context, r roles) (c trialClients, err error) {
	config, err := t.fleet.ledgerConfig(ctx)
	if err != nil {
		return c, err
	}
	config.Dir, config.Run, config.Pause = t.journals, fmt.Sprintf("bench%d", time.Now().Unix()), trialClientPause
	if c.business, err = t.fleet.openBusiness(ctx, config); err != nil {
		return c, err
	}
	config = c.business.ledger.Config()
	if c.ours, err = newProbedSystem(ctx, config, t.ledgerAddress, r); err != nil {
		return c, err
	}
	loads := []func(context.Context){c.ours.probe.Run}
	if t.peer != nil {
		if c.theirs, err = newProbedSystem(ctx, config, t.peer.Address, r); err != nil {
			return c, err
		}
		config.Dir, config.Copies = filepath.Join(t.fleet.Lab.Folder(""), "peer-journals"), []string{t.peer.Address(r.primary), t.peer.Address(r.standby)}
		load := traffic.New(config)
		if err := t.fleet.await(ctx, time.Minute, "the peer's ledger is open", func(ctx context.Context) (string, error) { return "", load.Open(ctx) }); err != nil {
			return c, err
		}
		loads = append(loads, c.theirs.probe.Run, func(ctx context.Context) { _ = load.Run(ctx) }) // nothing reads these journals
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, load := range loads {
		running.Go(func() { load(ctx) })
	}
	c.business.Start(ctx)
	c.stop = func() { cancel(); running.Wait(); _ = c.business.Stop() }
	return c, nil
}

func (t failureTrial) ledgerAddress(center string) string {
	for _, c := range t.fleet.Lab.Centers() {
		if c.Name == center {
			return c.Address.String() + ":" + ledger.Port
		}
	}
	return ""
}

func newProbedSystem(ctx context.Context, config traffic.Config, address func(string) string, r roles) (probedSystem, error) {
	config.Copies = []string{address(r.primary), address(r.standby)}
	probe, err := traffic.NewWriteProbe(ctx, config, address(r.primary))
	return probedSystem{probe, address}, err
}

// inject returns when both systems have the fault. The peer repeats a planned move after Tripod has finished it.
func (t failureTrial) inject(ctx context.Context, row failureRow, r roles) (fault.Effect, error) {
	effect, err := row.failure.inject(ctx, t.fleet, r)
	if err != nil || t.peer == nil {
		return effect, err
	}
	if row.failure.planned == nil {
		return effect, t.peer.Inject(ctx, row.component, row.failure.affected(r))
	}
	if err := t.peer.AwaitRoles(ctx, r.standby, r.primary); err != nil || row.finalPrimary(r) == r.standby {
		return effect, err
	}
	return effect, t.peer.AwaitRoles(ctx, r.primary, r.standby)
}

// finalPrimary is the center that must accept writes at the end of a round.
func (row failureRow) finalPrimary(r roles) string {
	if row.failure.ofPrimary && row.component != "maintenance" {
		return r.standby
	}
	return r.primary
}

// observe keeps the fault in force until both systems have recovered, or the timeout has passed.
func (t failureTrial) observe(ctx context.Context, row failureRow, r roles, c trialClients, effect fault.Effect) (round failureRound, err error) {
	if row.failure.planned == nil {
		if err := t.fleet.outlive(ctx, observation); err != nil {
			return round, err
		}
	}
	var pauseEnd time.Time
	if round.ours, pauseEnd, err = c.ours.awaitRecovery(ctx, t.fleet, row.finalPrimary(r), effect); err != nil {
		return round, err
	}
	if t.peer != nil {
		round.peer = t.peer.Name()
		if round.theirs, _, err = c.theirs.awaitRecovery(ctx, t.fleet, row.finalPrimary(r), effect); err != nil {
			return round, err
		}
	}
	if err := c.business.AwaitTransfers(ctx, 20, outageTimeout); err != nil {
		t.fleet.tell("the ledger's clients have not recovered: " + err.Error())
		round.ours.recovered = false
	}
	if round.clientPause, err = c.business.longestPause(int64(effect.Monotonic)); err != nil {
		return round, err
	}
	round.phases, err = t.phasesOf(ctx, r, pauseEnd.Add(-round.ours.pause), pauseEnd)
	return round, err
}

// awaitRecovery waits until a center acknowledges writes, and also returns when the longest pause ended.
func (s probedSystem) awaitRecovery(ctx context.Context, f *Fleet, center string, effect fault.Effect) (o outage, pauseEnd time.Time, err error) {
	from := traffic.Monotonic()
	o.recovered = f.await(ctx, outageTimeout, s.address(center)+" acknowledges writes", func(context.Context) (string, error) {
		if server := s.probe.Result(from, traffic.Monotonic()).Server; server != s.address(center) {
			return fmt.Sprintf("the last write went to %q", server), nil
		}
		return "", nil
	}) == nil
	result := s.probe.Result(int64(effect.Monotonic), traffic.Monotonic())
	if o.pause, o.twoWriters = result.Pause, result.TwoWriters; o.recovered {
		o.lost, err = s.probe.Lost(ctx, result.Server)
	}
	return o, effect.Wall.Add(time.Duration(result.PauseEnd) - effect.Monotonic), err
}

// phasesOf divides a pause by the timeline of the run that ended it. A phase ends when the hub has decided on the
// move, has proven the fence, and has recorded the promotion, and when the first write is acknowledged. The last phase is
// negative if a write preceded the hub's record. The result is empty if no run has fenced a primary during the pause.
func (t failureTrial) phasesOf(ctx context.Context, r roles, began, ended time.Time) (map[string]time.Duration, error) {
	api, err := t.fleet.API(r.primary, r.standby)
	if err != nil {
		return nil, err
	}
	var runs v1alpha1.RecoveryRunList
	if err := api.List(ctx, &runs); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(runs.Items, func(run v1alpha1.RecoveryRun) bool {
		at := run.Status.Timeline
		return at.FencedAt != nil && at.PromotedAt != nil && at.FencedAt.After(began) && at.FencedAt.Time.Before(ended)
	})
	if i < 0 {
		return map[string]time.Duration{}, nil
	}
	at, decided := runs.Items[i].Status.Timeline, metav1.NewMicroTime(began)
	if at.ClosingAt == nil && at.DetectedAt != nil {
		decided = *at.DetectedAt
	}
	return map[string]time.Duration{"detect": decided.Sub(began), "fence": at.FencedAt.Sub(decided.Time),
		"promote": at.PromotedAt.Sub(at.FencedAt.Time), "firstWrite": ended.Sub(at.PromotedAt.Time)}, nil
}
