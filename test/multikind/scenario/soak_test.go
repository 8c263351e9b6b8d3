package scenario

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

var (
	soakDuration = flag.Duration("soak", 0, "how long S225 injects faults; it runs at least one round for each operation")
	soakSeed     = flag.Uint64("soak-seed", 0, "the seed of the faults of S225; 0 is random")
)

// soakTimeout limits every wait, because any of them can follow a fault. It outlasts a hold and the kubelet's longest restart delay.
const soakTimeout = 15 * time.Minute

// soakPoll is long, because most attempts start several processes, and compete with the recovery that they wait for.
const soakPoll = 10 * time.Second

// soak is a fleet with cells and Miniflux, and their clients. Unlike other scenarios, it skips no hold.
type soak struct {
	*Fleet
	t        *testing.T
	bank     *Bank
	miniflux *lifecycle
	load     *cellload.Load
	reads    *cellload.Freshness
	// spared is the center whose processes are never killed, so that a leak in them has time to show.
	spared string
}

// S225: docs/scenarios.md#the-soak-test.
func TestS225Soak(t *testing.T) {
	s := &soak{Fleet: fleetForCells(t), t: t}
	s.minTimeout = soakTimeout
	t.Cleanup(func() { s.minTimeout = 0 })
	seed := cmp.Or(*soakSeed, rand.Uint64())
	t.Logf("the seed is %d", seed)
	faults := newFaultSchedule(seed, s.centerNames())
	s.spared = faults.spared
	cpu := sampleCPU()
	t.Cleanup(func() { s.explainSoak(cpu) })
	s.deploy()
	s.startClients()

	firstCA := s.finishRotation()
	began, operations, usage := time.Now(), s.operations(), resourceHistory{}
	for round := 0; round < len(operations) || time.Since(began) < *soakDuration; round++ {
		operation, next := operations[round%len(operations)], faults.next()
		s.tell(fmt.Sprintf("round %d: %s, while %s", round+1, operation.what, next))
		cpu = sampleCPU()
		s.runRound(operation.what, operation.prepare(round), next)
		s.tell("the round has used " + sampleCPU().since(cpu))
		noError(t, s.retry(t.Context(), "the resources are measured", func(ctx context.Context) error { return s.measureResources(ctx, usage) }))
		noError(t, s.retry(t.Context(), "the cells begin new WAL segments", s.switchWAL))
	}
	s.tell("the faults have ended")
	if s.finishRotation() == firstCA {
		t.Error("the hub still has its first CA")
	}
	s.verifyRecovery()
	s.miniflux.wantEveryWrite("the soak", began)
	s.reads.Stop()
	t.Logf("the gateways have answered %v reads", s.reads.Result().Reads)
	auditCells(t, s.bank)

	noError(t, s.retry(t.Context(), "the Raft log is truncated", s.checkRaftLog))
	t.Log("\n" + usage.String())
	if growing := usage.growing(); *soakDuration >= levelingTime && len(growing) > 0 {
		t.Errorf("these resources of %s still grow: %s", s.spared, strings.Join(growing, ", "))
	}
}

func (s *soak) centerNames() (names []string) {
	for _, c := range s.Lab.Centers() {
		names = append(names, c.Name)
	}
	return names
}

func (s *soak) deploy() {
	t := s.t
	s.miniflux = newLifecycleIn(t, s.Fleet, "miniflux", "feeds", 0, "/healthcheck")
	s.miniflux.follows(t, "protect-an-application", "1. Deploy Miniflux", "make miniflux", "")
	s.miniflux.follows(t, "protect-an-application", "2. Protect it")
	s.bank = &Bank{fleet: s.Fleet, gateways: true}
	noError(t, s.bank.applyShared(t.Context()))
	// Each region is the home of one cell. With a third cell, two cores cannot absorb the work of a recovery.
	spec := &s.bank.keySpace.Spec
	spec.Cells = slices.DeleteFunc(spec.Cells, func(c v1alpha1.Cell) bool { return c.Name == "ledger-b" })
	noError(t, s.bank.createCells(t.Context()))
	stageReleases(t, s.bank, `{"trigger": "Automatic"}`)
	archiveCells(t, s.bank)
	s.inject(t, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances})
}

func (s *soak) startClients() {
	t, gateways := s.t, s.Lab.Centers()
	s.miniflux.api = minifluxAPI
	s.miniflux.api.period = time.Second
	s.miniflux.client.start(t, s.Fleet, s.miniflux.api)
	// The load is light, because the fleet alone needs more than one of the two cores that the test must pass on.
	s.load = s.bank.Start(t.Context(), cellload.Config{PerSecond: 4})

	// A gateway that is cut off from the other centers still gets reads, which its former primaries must refuse.
	gateway := func(i int) string { return net.JoinHostPort(gateways[i].Address.String(), ledger.GatewayPort) }
	config := cellload.FreshnessConfig{Slots: []int32{0, 200, 500, 800}, Interval: 2 * time.Second, Readers: map[string]cellload.Reader{},
		Send: cellload.OverHTTP(func(cellload.Transfer) string { return gateway(rand.N(len(gateways))) })}
	for i, c := range gateways {
		config.Readers[c.Name] = cellload.ReadOverHTTP(gateway(i))
	}
	s.reads = cellload.StartFreshness(t.Context(), config)
	t.Cleanup(s.reads.Stop)
	s.verifyRecovery()
}

// retry repeats one of the test's own steps, which can fail while the fleet recovers.
func (s *soak) retry(ctx context.Context, what string, step func(context.Context) error) error {
	return s.awaitEvery(ctx, soakPoll, soakTimeout, what, func(ctx context.Context) (string, error) { return "", step(ctx) })
}

// runRound repeats an operation until it has succeeded, while faults begin and end.
func (s *soak) runRound(what string, operation look, faults overlappingFaults) {
	group, ctx := errgroup.WithContext(s.t.Context())
	group.Go(func() error { return s.injectAndRepair(ctx, faults) })
	group.Go(func() error { return s.awaitEvery(ctx, soakPoll, soakTimeout, what, operation) })
	noError(s.t, group.Wait())
	s.verifyRecovery()
}

// verifyRecovery waits until the fleet is healthy and all clients succeed, and fails if a read has been stale.
func (s *soak) verifyRecovery() {
	t, ctx := s.t, s.t.Context()
	noError(t, s.AwaitClusters(ctx))
	noError(t, s.awaitEvery(ctx, soakPoll, soakTimeout, "the fleet has recovered", s.checkRecovered))
	noError(t, s.retry(ctx, "the KeySpace is read", func(ctx context.Context) error { return s.bank.get(ctx, cells.KeySpace, s.bank.keySpace) }))
	noError(t, s.bank.AwaitTransfers(ctx, s.load, 10))
	s.miniflux.awaitWrites()
	before := s.reads.Result().Reads
	noError(t, s.await(ctx, soakTimeout, "every gateway answers reads", func(context.Context) (string, error) {
		now := s.reads.Result().Reads
		for _, name := range s.centerNames() {
			if now[name] == before[name] {
				return name + " does not", nil
			}
		}
		return "", nil
	}))
	if stale := s.reads.Result().Stale; len(stale) > 0 {
		t.Fatalf("%d reads were stale, the first %+v", len(stale), stale[0])
	}
}

// checkRecovered requires that every run has ended, and that every database has all of its replicas. They may be on hold.
func (s *soak) checkRecovered(ctx context.Context) (missing string, _ error) {
	runs, err := s.runs(ctx)
	if err != nil {
		return "", err
	}
	for name, run := range runs {
		if !run.Phase.Finished() {
			return fmt.Sprintf("run %s is %s (%s): %s", name, run.Phase, run.Reason, run.Message), nil
		}
	}
	hub, err := s.API()
	if err != nil {
		return "", err
	}
	var datasets v1alpha1.DatasetList
	err = hub.List(ctx, &datasets)
	for _, d := range datasets.Items {
		missing = cmp.Or(missing, missingReplicas(&d))
	}
	return missing, err
}
