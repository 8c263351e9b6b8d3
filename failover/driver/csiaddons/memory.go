package csiaddons

import (
	"fmt"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/order"
)

// mode is what the copy was last told to be.
type mode string

const (
	modePrimary mode = "Primary"
	modeClosed  mode = "Closed"
	modeFenced  mode = "Fenced"
	modeReplica mode = "Replica"
)

// memory is what the driver knows of a copy and the storage does not tell.
type memory struct {
	order.Mark
	Mode mode `json:"mode"`
	// Whole: the copy was the primary, or the storage has said that it is in step, and
	// nothing has begun to overwrite it since.
	Whole bool `json:"whole,omitempty"`
	// Settled: the storage has said that the other side has everything that this one has, and
	// this one has not been the primary since.
	Settled bool `json:"settled,omitempty"`
	// Diverged: the copy is not settled, and the storage does not take it as a secondary.
	Diverged bool `json:"diverged,omitempty"`
	// HeldEpoch is the last epoch at which the copy was the primary, and Promoted when it began.
	HeldEpoch int64     `json:"heldEpoch,omitempty"`
	Promoted  time.Time `json:"promoted,omitzero"`
	// LastSync is the storage's last synchronisation as the primary: a secondary is not told it.
	LastSync time.Time `json:"lastSync,omitzero"`
	// Reopening: a closed primary was promoted again, and its workloads may not be started yet. It
	// goes on saying that it is closed, so that the hub asks again even when the run is gone.
	Reopening bool `json:"reopening,omitempty"`
	// Discards counts how often the copy was overwritten, so that each has snapshots of its own.
	Discards int `json:"discards,omitempty"`
	// WaitsFor is the source of a planned move that can still return. No pod is started meanwhile.
	WaitsFor []string `json:"waitsFor,omitempty"`
}

// promote returns the memory of the primary that the call asks for. m is from before the call.
func (m memory) promote(c driver.Call, now time.Time) (memory, error) {
	mark, err := m.Admit(c)
	// To raise the epoch, the hub fences the primary and then promotes it in the same epoch.
	resumes := m.Mode == modeFenced && m.HeldEpoch > 0 && m.Precedes(c)
	switch {
	case err != nil:
		return m, err
	case m.Mode == modeClosed && mark == m.Mark:
		return m, refuse(c, "this replica was demoted after the hub requested the promotion, so the request is outdated")
	case (m.Mode == modeFenced || m.Mode == modeReplica) && c.Epoch == m.Epoch && !resumes:
		return m, refuse(c, "another cluster has the primary role")
	case !m.Whole && c.Epoch > 1:
		return m, refuse(c, "the storage has never reported a fully synchronized replica in this cluster")
	case m.Mode == modePrimary && mark == m.Mark:
		return m, nil
	}
	next := memory{Mark: mark, Mode: modePrimary, Whole: true, HeldEpoch: c.Epoch, Promoted: now, WaitsFor: others(c), Discards: m.Discards}
	next.Reopening = m.Epoch == c.Epoch && (m.Mode == modeClosed || m.Reopening)
	if m.Mode == modePrimary && m.Epoch == c.Epoch {
		next.Promoted = m.Promoted
	}
	return next, nil
}

// close returns the memory of a primary that is stopped in order.
func (m memory) close(c driver.Call) (memory, error) {
	mark, err := m.Admit(c)
	if err == nil && (m.Mode != modePrimary && m.Mode != modeClosed || m.Epoch != c.Epoch) {
		err = refuse(c, "this replica is not the current primary")
	}
	m.Mark, m.Mode, m.WaitsFor = mark, modeClosed, nil
	return m, err
}

// fence returns the memory of a copy that has lost the role.
func (m memory) fence(c driver.Call) (memory, error) {
	mark, err := m.Admit(c)
	m.Mark, m.Mode, m.WaitsFor = mark, modeFenced, nil
	return m, err
}

// follow returns the memory of a replica of the call's primary.
func (m memory) follow(c driver.Call) (memory, error) {
	mark, err := m.Admit(c)
	switch {
	case err != nil:
	case c.Primary == "" || c.Primary == c.Dataset.Cluster:
		err = refuse(c, "this replica cannot become a standby, because the hub's request does not name another cluster to replicate from")
	case m.HeldEpoch == c.Epoch:
		err = refuse(c, "this replica is the current primary, but the hub asked it to replicate from cluster %s", c.Primary)
	}
	m.Mark, m.Mode, m.WaitsFor = mark, modeReplica, nil
	return m, err
}

// open returns the memory of a primary that waits for nobody.
func (m memory) open(c driver.Call) (memory, error) {
	mark, err := m.Admit(c)
	switch {
	case err != nil:
	case m.Mode != modePrimary || m.Epoch != c.Epoch:
		err = refuse(c, "this replica cannot be opened for writes, because it is not the current primary")
	case len(others(c)) > 0:
		err = refuse(c, "the storage cannot replicate synchronously to clusters %v: set spec.protection to Asynchronous", others(c))
	}
	m.Mark, m.WaitsFor, m.Reopening = mark, nil, false
	return m, err
}

// others is the call's sync set without this cluster.
func others(c driver.Call) (names []string) {
	for _, name := range c.SyncSet {
		if name != c.Dataset.Cluster {
			names = append(names, name)
		}
	}
	return names
}

func refuse(c driver.Call, format string, a ...any) error {
	return fmt.Errorf("dataset %s: %s: %w", c.Dataset.Key(), fmt.Sprintf(format, a...), driver.ErrRefused)
}
