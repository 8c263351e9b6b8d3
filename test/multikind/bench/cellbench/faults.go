package cellbench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	faultDuration = 3 * time.Second
	frozenGateway = "south-1"

	// freezePolicy rejects every change of the ledger's HTTPRoutes, so that a gateway keeps serving an outdated slot map.
	freezePolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen-routes}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ` + cells.Namespace + `}}
    resourceRules:
    - {apiGroups: [gateway.networking.k8s.io], apiVersions: ["*"], resources: [httproutes], operations: [CREATE, UPDATE, DELETE]}
  validations: [{expression: "false", message: the benchmark has frozen this gateway}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen-routes}
spec: {policyName: frozen-routes, validationActions: [Deny]}
`
)

// faultPhases are in the order of a move. Their number has no common factor with that of the faults, so every combination occurs.
var faultPhases = []v1alpha1.SlotMovePhase{v1alpha1.SlotsCopying, v1alpha1.SlotsComparing, v1alpha1.SlotsClosing, v1alpha1.SlotsOpening}

func faults(source, target, leader string) []fault.Fault {
	return []fault.Fault{
		{Kind: fault.Cut, Center: source, Peer: target},
		{Kind: fault.Delay, Center: source, Peer: target, Latency: fault.Latency{RoundTrip: 400 * time.Millisecond}},
		{Kind: fault.Kill, Center: source, Process: "postgres"},
		{Kind: fault.Kill, Center: leader, Process: center.Hub},
		{Kind: fault.Kill, Center: []string{source, target}[rand.N(2)], Process: "agent"},
		{Kind: fault.Cut, Center: target, Peer: source, OneWay: true},
		{Kind: fault.Kill, Center: target, Process: "postgres"},
	}
}

// measureFaults passes the slots from cell to cell. It audits after each move, because a later move deletes any misplaced rows.
func (b *bench) measureFaults(ctx context.Context) (err error) {
	if err := b.freezeGateway(ctx, "apply"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.freezeGateway(context.WithoutCancel(ctx), "delete")) }()
	violations, acknowledged, completed, n := 0, 0, 0, 0
	for ; n < b.Faults && err == nil; n++ {
		from := b.bank.Owner(0)
		to := cellNames[(slices.Index(cellNames, from)+1)%len(cellNames)]
		b.bank.Start(ctx, movingUsers)
		if err := b.moveWithFault(ctx, n, from, to); err != nil {
			return fmt.Errorf("move %d: %w", n+1, err)
		}
		audit, readErr := b.bank.Audit(ctx)
		if readErr != nil {
			return readErr
		}
		if b.bank.Owner(0) == to {
			completed++
		}
		violations, acknowledged, err = audit.Lost+audit.Duplicated+audit.Misplaced, audit.Acknowledged, audit.Err()
		b.logf("%d moves have completed and %d were rolled back, with %d acknowledged transfers", completed, n+1-completed, audit.Acknowledged)
	}
	return errors.Join(err, b.print(report.Row{Bench: fmt.Sprintf("cells/faults/%d-moves/lost-duplicated-or-misplaced", n),
		Ours: float64(violations), Unit: "transfers", Rounds: n, Goal: new(0.0), Counts: map[string]int{"acknowledged": acknowledged}}))
}

func (b *bench) freezeGateway(ctx context.Context, verb string) error {
	_, err := b.fleet.Kubectl(ctx, strings.NewReader(freezePolicy), "--context", lab.DirectContext(frozenGateway), verb, "-f", "-")
	return err
}

func (b *bench) moveWithFault(ctx context.Context, n int, from, to string) error {
	leader, err := b.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	if _, err := b.bank.Move(ctx, movingRange, to, "--detach"); err != nil {
		return err
	}
	phase, err := b.awaitPhase(ctx, faultPhases[n%len(faultPhases):], to)
	if err != nil {
		return err
	}
	b.logf("move %d, from %s to %s, is in the phase %s", n+1, from, to, phase)
	choices := faults(homes[from], homes[to], leader)
	if err := b.inject(ctx, choices[n%len(choices)]); err != nil {
		return err
	}
	pause(ctx, faultDuration)
	if err := errors.Join(b.inject(ctx, realDistances), b.fleet.Repair(ctx), b.bank.AwaitDatabases(ctx)); err != nil || len(b.bank.Displaced()) == 0 {
		return err
	}
	// The fault has caused a failover, which the frozen gateway cannot follow.
	return errors.Join(b.freezeGateway(ctx, "delete"), b.bank.ReturnHome(ctx), b.freezeGateway(ctx, "apply"))
}

// awaitPhase returns when the move is in one of the phases, or has passed them all.
func (b *bench) awaitPhase(ctx context.Context, phases []v1alpha1.SlotMovePhase, to string) (phase v1alpha1.SlotMovePhase, _ error) {
	hub, err := b.fleet.API()
	if err != nil {
		return "", err
	}
	err = wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		var k v1alpha1.KeySpace
		if err := hub.Get(ctx, client.ObjectKey{Namespace: cells.Namespace, Name: cells.KeySpace}, &k); err != nil {
			return false, err
		}
		if k.Status.Move != nil {
			phase = k.Status.Move.Phase
		} else if k.Status.Ranges[0].Cell == to {
			phase = v1alpha1.SlotsMoved
		}
		return phase == v1alpha1.SlotsMoved || slices.Contains(phases, phase), nil
	})
	if err != nil {
		return "", fmt.Errorf("wait for the phase %s of a move that was last in %q: %w", phases[0], phase, err)
	}
	return phase, nil
}
