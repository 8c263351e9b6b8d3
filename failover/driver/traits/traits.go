// Package traits is the part of a driver's contract that the failover engine reads: in what the
// driver's datasets differ from copies that follow a log. The engine knows no driver by its name.
package traits

// Set holds the traits of one driver. The zero Set is that of a replicated database or volume, and
// of every driver beside the agent.
type Set struct {
	// FromBackup is true if standbys hold nothing, and every epoch begins with a backup that the
	// engine chooses and commits. The age of backups then takes the place of a copy's lag, every
	// move loses writes and needs an approval, and no move can be planned.
	FromBackup bool
	// WholeNamespace is true if a dataset is everything in its namespace. Its promotion would
	// overwrite any other dataset there, so the engine refuses it while there is one.
	WholeNamespace bool
	// NeverGuarded is true if nobody can put a dataset's writers under a guard. The preflight then
	// warns that a loss needs people's word, where it would fail for a guard that is missing.
	NeverGuarded bool
	// SingleStandby is true if a primary can wait for only one standby. A stand-in then
	// replaces the synchronous standby in one step, where it would first join it.
	SingleStandby bool
	// QuickAttach is true if positions count bytes, and a replica that is level follows a new primary
	// within a moment. After a failover, that primary then waits for it from its first write.
	QuickAttach bool
	// PrimaryReportsMirror is true if a replica cannot tell whether it receives data. It then counts as
	// streaming, and a new replica as complete, only if the primary reports that it replicates to it.
	PrimaryReportsMirror bool
	// CountsRevisions is true if positions are revisions of a key-value store. An estimate of data loss then
	// has no size in bytes.
	CountsRevisions bool
	// SavesDiscarded is true if a re-clone keeps the old data on the volume. The return of a lost region then re-clones
	// diverged replicas without a separate approval.
	SavesDiscarded bool
	// StreamsLog is true if a streaming replica's position increases only when it receives data from a running primary.
	// The standbys then show whether a primary commits while its cluster is disconnected from the hub.
	StreamsLog bool
}

// GuardCheck names a driver's preflight check of the guard's version. While it reports a problem for
// the primary, a rollout does not switch over automatically.
const GuardCheck = "Guard"

// CrashRecoveryCheck names a driver's preflight check of a replica that must be compared with its primary
// after a crash. While the check fails, the hub does not promote the replica.
const CrashRecoveryCheck = "CrashRecovery"

// MissingTransactionsCheck names a driver's preflight check that fails while a replica is known to have lost
// transactions that it had received. The hub does not promote that replica.
const MissingTransactionsCheck = "MissingTransactions"

// NodeCheck names the agent's preflight check that reports a replica on an isolated node. The hub switches a primary
// away from such a node.
const NodeCheck = "Node"
