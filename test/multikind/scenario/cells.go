package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// keySpaceName is how tripodctl names the KeySpace of deploy/cells.
const keySpaceName = cells.Namespace + "/" + cells.KeySpace

// Bank is the ledger of deploy/cells on a fleet, with its users. One goroutine uses it.
type Bank struct {
	fleet    *Fleet
	gateways bool
	// keySpace is the KeySpace as it was last read.
	keySpace *v1alpha1.KeySpace
	loads    []*cellload.Load
}

// DeployCells applies deploy/cells, and waits until every cell is ready in its home center.
func (f *Fleet) DeployCells(ctx context.Context, gateways bool) (*Bank, error) {
	b := &Bank{fleet: f, gateways: gateways}
	if err := b.applyShared(ctx); err != nil {
		return nil, err
	}
	return b, b.createCells(ctx)
}

// createCells applies b.keySpace, and waits until every cell is ready in its home center.
func (b *Bank) createCells(ctx context.Context) error {
	manifest, err := json.Marshal(b.keySpace)
	if err != nil {
		return err
	}
	if err := b.apply(ctx, manifest); err != nil {
		return err
	}
	b.fleet.tell(fmt.Sprintf("the hub creates %d cells from the KeySpace %s, each with a database replica in every center",
		len(b.keySpace.Spec.Cells), keySpaceName))
	return b.ReturnHome(ctx)
}

// applyShared installs everything except the KeySpace, whose manifest it leaves in b.keySpace.
func (b *Bank) applyShared(ctx context.Context) error {
	if b.gateways {
		if err := b.fleet.AddGateways(ctx); err != nil {
			return err
		}
	}
	params := cells.Params{Addresses: map[string]string{}, Gateways: b.gateways}
	for _, c := range b.fleet.Lab.Centers() {
		params.Addresses[c.Name] = c.Address.String()
	}
	shared, k, err := cells.Render(params)
	if b.keySpace = k; err != nil {
		return err
	}
	return b.apply(ctx, []byte(shared))
}

func (b *Bank) apply(ctx context.Context, manifests []byte) error {
	_, err := b.fleet.Kubectl(ctx, bytes.NewReader(manifests), "--context", "hub", "apply", "--server-side", "--force-conflicts", "-f", "-")
	return err
}

func (b *Bank) get(ctx context.Context, name string, object client.Object) error {
	hub, err := b.fleet.API()
	if err != nil {
		return err
	}
	return hub.Get(ctx, client.ObjectKey{Namespace: cells.Namespace, Name: name}, object)
}

// AwaitReady waits until no slots are moving, and every cell has all of its replicas and proven routes.
func (b *Bank) AwaitReady(ctx context.Context) error { return b.awaitCells(ctx, b.checkDatabase, true) }

// AwaitDatabases is AwaitReady without the routes.
func (b *Bank) AwaitDatabases(ctx context.Context) error {
	return b.awaitCells(ctx, b.checkDatabase, false)
}

// awaitReplicas is AwaitReady without the quorums, which the hub forms only after a cell has been stable for several seconds.
func (b *Bank) awaitReplicas(ctx context.Context) error {
	return b.awaitCells(ctx, b.checkReplicas, true)
}

func (b *Bank) awaitCells(ctx context.Context, check func(ctx context.Context, cell string) (missing string, _ error), withRoutes bool) error {
	return b.fleet.awaitEvery(ctx, time.Second, 5*time.Minute, "every cell is ready", func(ctx context.Context) (string, error) {
		k := &v1alpha1.KeySpace{}
		if err := b.get(ctx, cells.KeySpace, k); err != nil {
			return "", err
		}
		if b.keySpace = k; k.Status.Move != nil || k.Status.ObservedGeneration != k.Generation {
			return fmt.Sprintf("the hub has observed generation %d of %d, and the move is %+v", k.Status.ObservedGeneration, k.Generation, k.Status.Move), nil
		}
		for _, c := range k.Spec.Cells {
			if missing, err := check(ctx, c.Name); missing != "" || err != nil {
				return missing, err
			}
		}
		if missing := untrue(keySpaceName, k.Status.Conditions, v1alpha1.ConditionReady); len(missing) > 0 || !withRoutes {
			return strings.Join(missing, "; "), nil
		}
		return b.checkRoutes(ctx)
	})
}

// checkDatabase is checkReplicas, and also requires that the primary uses a quorum.
func (b *Bank) checkDatabase(ctx context.Context, cell string) (missing string, _ error) {
	d := &v1alpha1.Dataset{}
	if err := b.get(ctx, cell+"-db", d); err != nil {
		return "", err
	}
	ignoresQuorum := func(m v1alpha1.DatasetMemberStatus) bool {
		return m.Cluster == d.Status.Primary && len(m.Acknowledges) > 0
	}
	if q := d.Status.Quorum; q == nil || q.Ending || slices.ContainsFunc(d.Status.Members, ignoresQuorum) {
		return fmt.Sprintf("the primary of %s does not use quorum commit yet (%s)", d.Name, states(d)), nil
	}
	return missingProtection(d), b.fleet.skipHolds(ctx, cells.Namespace)
}

func (b *Bank) checkReplicas(ctx context.Context, cell string) (missing string, _ error) {
	d := &v1alpha1.Dataset{}
	if err := b.get(ctx, cell+"-db", d); err != nil {
		return "", err
	}
	return missingProtection(d), b.fleet.skipHolds(ctx, cells.Namespace)
}

// missingProtection is missingReplicas, and also requires that no standby is on hold.
func missingProtection(d *v1alpha1.Dataset) string {
	for _, m := range d.Status.Members {
		if m.Cluster != d.Status.Primary && isHeld(m) {
			return fmt.Sprintf("%s has the replicas %s", d.Name, states(d))
		}
	}
	return missingReplicas(d)
}

func missingReplicas(d *v1alpha1.Dataset) string {
	for _, m := range d.Status.Members {
		if m.Cluster != d.Status.Primary && m.State != v1alpha1.StateStreaming {
			return fmt.Sprintf("%s has the replicas %s", d.Name, states(d))
		}
	}
	return strings.Join(untrue(d.Name, d.Status.Conditions, v1alpha1.ConditionAvailable, v1alpha1.ConditionProtected), "; ")
}

func (b *Bank) checkRoutes(ctx context.Context) (missing string, _ error) {
	hub, err := b.fleet.API()
	if err != nil {
		return "", err
	}
	var routes v1alpha1.GlobalServiceList
	err = hub.List(ctx, &routes, client.InNamespace(cells.Namespace))
	for _, g := range routes.Items {
		if !provenEverywhere(&g) {
			return fmt.Sprintf("GlobalService %s has the status %+v", g.Name, g.Status), nil
		}
	}
	return "", err
}

// Displaced returns the cells whose primary was not in their home center when the KeySpace was last read.
func (b *Bank) Displaced() []v1alpha1.CellInstance {
	return slices.DeleteFunc(slices.Clone(b.keySpace.Status.Instances), func(i v1alpha1.CellInstance) bool {
		return slices.ContainsFunc(b.keySpace.Status.Cells, func(c v1alpha1.CellStatus) bool { return c.Name == i.Name && c.Primary == i.Home })
	})
}

// ReturnHome waits until the cells are ready, and switches those that have failed over back to their home centers.
func (b *Bank) ReturnHome(ctx context.Context) error {
	if err := b.AwaitReady(ctx); err != nil {
		return err
	}
	if err := b.switchHome(ctx); err != nil {
		return err
	}
	return b.AwaitReady(ctx)
}

// returnHomeEarly is ReturnHome without its waits for the quorums.
func (b *Bank) returnHomeEarly(ctx context.Context) error {
	if err := b.awaitReplicas(ctx); err != nil {
		return err
	}
	return b.switchHome(ctx)
}

func (b *Bank) switchHome(ctx context.Context) error {
	for _, c := range b.Displaced() {
		if _, err := b.fleet.Tripodctl(ctx, "switchover", cells.Namespace+"/"+c.Name, "--to", c.Home); err != nil {
			return err
		}
		b.fleet.tell(fmt.Sprintf("the primary of %s is back in %s", c.Name, c.Home))
	}
	return nil
}

// Owner returns the cell that owned a slot when the KeySpace was last read.
func (b *Bank) Owner(slot int32) string { return ownerOf(b.keySpace, slot) }

func ownerOf(k *v1alpha1.KeySpace, slot int32) string {
	for _, r := range k.Status.Ranges {
		if r.First <= slot && slot <= r.Last {
			return r.Cell
		}
	}
	return ""
}

// Move moves slots, such as "0-99", with tripodctl, and returns its output when the run has ended.
func (b *Bank) Move(ctx context.Context, slots, to string, flags ...string) (string, error) {
	return b.fleet.Tripodctl(ctx, append([]string{"cells", "move", keySpaceName, "--slots", slots, "--to", to}, flags...)...)
}
