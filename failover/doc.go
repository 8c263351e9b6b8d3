// Package failover is the engine that moves the primary role of datasets, and the routes of applications
// with it. It is pure: one call of Turn takes a Snapshot of everything that the hub knows, and returns the
// Effects to carry out. Time, identifiers and observations are arguments.
//
// One rule lets the engine survive the death of a leader at any point (invariant I6). Every command is
// justified by state that was committed before the snapshot, and every write takes effect only in a later
// turn. The writes and commands of one turn may therefore be carried out in any order, in parallel,
// partly, or by two leaders at once. Each write is one object with its resource version, and each command
// carries the epoch that justifies it.
//
// The authority for a role change is one object, the Dataset: Steady → Fencing (epoch + 1) → Promoting →
// Steady. The RecoveryRun is its journal.
//
// This package holds the turn. DESIGN.md describes the parts in internal/.
package failover
