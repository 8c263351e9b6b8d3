package cells

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// cell is one cell during a turn.
type cell struct {
	*reconciler
	name   string
	global bool
	// dataset is nil unless the cell has a primary that can receive commands.
	dataset *v1alpha1.Dataset
	// declared is the cell's Dataset in any state, or nil if it has none.
	declared *v1alpha1.Dataset
	// status starts as the committed one, and is updated with the responses that have arrived.
	status v1alpha1.CellStatus
	// responded is true once readMap has the map of the cell's database.
	responded bool
	// usable is true if that response reported no problem.
	usable bool
	// audit is the state of Maintain. It has no cell while the database cannot get that command.
	audit call
}

func (x *reconciler) findCells() {
	known := make(map[string]v1alpha1.CellStatus, len(x.committed.Status.Cells))
	for _, status := range x.committed.Status.Cells {
		known[status.Name] = status
	}
	for _, spec := range x.committed.Spec.Cells {
		c := &cell{reconciler: x, name: spec.Name, global: spec.Role == v1alpha1.CellGlobal, status: known[spec.Name]}
		c.status.Name = c.name
		if problem := c.findPrimary(); problem != "" || c.global {
			c.status.Message = problem
		}
		x.cells = append(x.cells, c)
	}
}

// cell returns an unavailable cell for a name that the spec lacks.
func (x *reconciler) cell(name string) *cell {
	if i := slices.IndexFunc(x.cells, func(c *cell) bool { return c.name == name && !c.global }); i >= 0 {
		return x.cells[i]
	}
	return &cell{reconciler: x, name: name, status: v1alpha1.CellStatus{Message: "the cell still owns keys, but is missing from spec.cells. " +
		"Add the cell there with the role \"Keyed\""}}
}

// findPrimary sets the cell's dataset, or explains why it has no primary.
func (c *cell) findPrimary() (problem string) {
	c.status.Primary, c.status.Center = "", ""
	name := types.NamespacedName{Namespace: c.committed.Namespace, Name: c.name}
	app := c.FindApplication(name)
	if app == nil {
		return fmt.Sprintf("Application %s does not exist", name)
	}
	datasets := slices.DeleteFunc(c.DatasetsOf(app), func(d *v1alpha1.Dataset) bool { return d.Spec.Driver != "postgresql" })
	if len(datasets) != 1 {
		return fmt.Sprintf("Application %s has %d Datasets with the driver postgresql, but a cell needs exactly one", name, len(datasets))
	}
	d := datasets[0]
	c.declared = d
	c.status.Primary, c.status.Center = d.Status.Primary, c.CenterOf(d.Status.Primary)
	switch {
	case d.Status.Phase == v1alpha1.DatasetForming || snapshot.Bootstrapping(d):
		return fmt.Sprintf("Dataset %s has no primary yet", snapshot.Key(d))
	case d.Status.Phase != v1alpha1.DatasetSteady:
		return fmt.Sprintf("run %s is moving the primary of Dataset %s", d.Status.Run, snapshot.Key(d))
	case c.detection.Classes[d.Status.Primary] == detection.Lost:
		return fmt.Sprintf("the hub cannot reach the primary of Dataset %s, because cluster %s is lost", snapshot.Key(d), d.Status.Primary)
	case replicas.PrimaryFailed(c.Snapshot, c.detection, d):
		return fmt.Sprintf("the primary of Dataset %s in cluster %s is down", snapshot.Key(d), d.Status.Primary)
	}
	c.dataset = d
	return ""
}

func (c *cell) whyNotReady() string {
	if c.status.Message == "" {
		return ""
	}
	return fmt.Sprintf("cell %s is not ready: %s", c.name, c.status.Message)
}

// hasPrimaryOf is true while the primary of a Dataset epoch is available.
func (c *cell) hasPrimaryOf(datasetEpoch int64) bool {
	return c.dataset != nil && c.dataset.Status.Epoch == datasetEpoch
}

// enforces is true if the current primary has applied the map of an epoch without problems.
func (c *cell) enforces(epoch int64) bool {
	return c.hasPrimaryOf(c.status.DatasetEpoch) && c.status.Epoch >= epoch && c.status.Message == ""
}

// standbys returns every cluster that a failover could promote.
func (c *cell) standbys() (clusters []string) {
	for _, m := range c.dataset.Spec.Members {
		if m.Cluster != c.dataset.Status.Primary {
			clusters = append(clusters, m.Cluster)
		}
	}
	return clusters
}

// address returns the HOST:PORT of the cell's primary, or is empty.
func (c *cell) address() string {
	if primary := snapshot.Member(c.dataset, c.status.Primary); primary != nil {
		return primary.Address
	}
	return ""
}

// caBundle returns the CAs with which other cells verify this one, or is empty while its own replicas do not verify each other.
func (c *cell) caBundle() string {
	if c.dataset.TLSPhase() != v1alpha1.TLSVerifying {
		return ""
	}
	return c.dataset.Status.TLS.CABundle
}

// whyCannotMove explains why the cell cannot take part in a move now, or is empty.
func (c *cell) whyCannotMove() string {
	if why := c.whyNotReady(); why != "" {
		return why
	}
	for _, cluster := range c.standbys() {
		o, fresh := snapshot.FreshObservation(c.Snapshot, c.dataset, cluster)
		if !fresh || o.State != v1alpha1.StateStreaming && o.State != v1alpha1.StateCatchingUp {
			return fmt.Sprintf("the replica of cell %s in cluster %s is not streaming, which blocks the move", c.name, cluster)
		}
		// A replica streams for a few seconds after its clone before a failover may promote it.
		if why := replicas.WhyIncomplete(c.Snapshot, c.dataset, cluster); why != "" {
			return why + ", which blocks the move"
		}
	}
	return ""
}

// whyLagging names a replica that would prolong the write pause, or is empty.
func (c *cell) whyLagging() string {
	for _, cluster := range c.standbys() {
		if o, _ := snapshot.FreshObservation(c.Snapshot, c.dataset, cluster); o.LagBytes != nil && *o.LagBytes > maxLagBytes {
			return fmt.Sprintf("the cutover waits for the replica of cell %s in cluster %s, which is more than %d MiB behind its primary",
				c.name, cluster, maxLagBytes>>20)
		}
	}
	return ""
}
