// Package order is the rule by which a driver without a guard refuses what is older than it
// has carried out. The driver keeps a Mark where it outlives the agent.
package order

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/failover/driver"
)

// Mark is the newest decision that a copy has seen.
type Mark struct {
	Incarnation uint64 `json:"incarnation"`
	Epoch       int64  `json:"epoch"`
	Revision    int64  `json:"revision"`
}

// Admit returns the mark after a call, or driver.ErrOlder. A call without a revision is
// judged by incarnation and epoch alone.
func (m Mark) Admit(c driver.Call) (Mark, error) {
	next := Mark{c.Incarnation, c.Epoch, c.Revision}
	same := c.Incarnation == m.Incarnation && c.Epoch == m.Epoch
	if same {
		next.Revision = cmp.Or(c.Revision, m.Revision)
	}
	if c.Incarnation < m.Incarnation || c.Epoch < m.Epoch || same && next.Revision < m.Revision {
		return m, fmt.Errorf("dataset %s: a newer request from the hub has superseded this request (hub generation %d, failover epoch %d and revision %d, "+
			"now %d, %d and %d): %w",
			c.Dataset.Key(), c.Incarnation, c.Epoch, c.Revision, m.Incarnation, m.Epoch, m.Revision, driver.ErrOlder)
	}
	return next, nil
}

// Precedes reports whether the hub of the mark's incarnation decided the call at a later revision.
func (m Mark) Precedes(c driver.Call) bool {
	return c.Incarnation == m.Incarnation && m.Revision != 0 && c.Revision > m.Revision
}
