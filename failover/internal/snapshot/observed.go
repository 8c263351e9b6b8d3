package snapshot

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Answers describes what a primary has told its clients: whether a write may have been acknowledged, or
// read, before every member of the sync set had it.
type Answers struct {
	// Enforced is true if no client setting can cause an early acknowledgement.
	Enforced bool
	// Early counts the known early acknowledgements in the primary's epoch. There may be more.
	Early int64
	// Lowered names the roles and databases whose settings weaken synchronous commit.
	Lowered []string
	// Reason explains why synchronous commit is not enforced.
	Reason string
}

// Reasons of the condition WritesWait.
const (
	reasonEnforced    = "Enforced"
	reasonNotKnown    = "NotKnown"
	ReasonLowered     = "SettingsLetOff"
	reasonEarly       = "AcknowledgedEarly"
	reasonNotEnforced = "NotEnforced"
)

func (a *Answers) Condition(primary string) (status metav1.ConditionStatus, reason, message string) {
	switch {
	case a == nil:
		return metav1.ConditionUnknown, reasonNotKnown,
			fmt.Sprintf("cluster %s does not report whether every commit waits for the synchronous standbys. "+
				"To enable this check, update tripod-guard in the database pod, or the dataset's driver", primary)
	case a.Enforced:
		return metav1.ConditionTrue, reasonEnforced, "every write reaches the synchronous standbys before it is acknowledged or visible to readers"
	case len(a.Lowered) > 0:
		return metav1.ConditionFalse, ReasonLowered,
			fmt.Sprintf(
				"a failover could lose writes, because a setting for %s lets commits in cluster %s skip synchronous replication. "+
					"Reset the setting, and reconnect the affected sessions%s",
				strings.Join(a.Lowered, ", "), primary, a.why())
	case a.Early > 0:
		return metav1.ConditionFalse, reasonEarly, fmt.Sprintf(
			"%d writes in cluster %s were acknowledged or visible to readers before they reached the synchronous standbys, "+
				"because their wait for replication was cancelled. A failover can lose such writes%s", a.Early, primary, a.why())
	}
	return metav1.ConditionFalse, reasonNotEnforced,
		fmt.Sprintf("clients of the primary in cluster %s can bypass synchronous replication, for example by canceling a commit. A failover can lose such writes%s",
			primary, a.why())
}

func (a *Answers) why() string {
	if a.Reason == "" {
		return ""
	}
	return ". Tripod cannot enforce synchronous commits here: " + a.Reason
}

// ReasonSafetyCheckFailed means that a dataset is replicated as required, but that a replica has reported a way to lose data or get two writers.
const ReasonSafetyCheckFailed = "SafetyCheckFailed"

// FailedCheck returns the problem of the first of the named checks that a copy has failed, or "".
func (o Observed) FailedCheck(names ...string) string {
	for _, c := range o.Checks {
		if c.Problem != "" && !c.Advisory && slices.Contains(names, c.Name) {
			return c.Problem
		}
	}
	return ""
}

// FreshObservation returns the observation of a replica if it is recent enough to act upon.
func FreshObservation(s *Snapshot, d *v1alpha1.Dataset, cluster string) (Observed, bool) {
	o, ok := s.Observed[Copy{Key(d), cluster}]
	return o, ok && o.Age <= s.Config.Fresh
}

// SecondsBehind returns a standby's lag in seconds, or nil. Replicated storage reports only which state each
// replica holds, so its lag is the time since the primary had that state.
func (o Observed) SecondsBehind() *int64 {
	if o.LagSeconds != nil || o.Held == nil || o.Role == v1alpha1.RolePrimary {
		return o.LagSeconds
	}
	return new(int64(math.Ceil(o.Held.Seconds())))
}

// CopyCheck is the result of one check that an agent runs on its replica. Problem is empty if the check
// has passed. An Advisory problem would not block a promotion.
type CopyCheck struct {
	Name, Problem string
	Advisory      bool
}

// Fault describes why a database does not work.
type Fault struct {
	Reason  v1alpha1.FaultReason
	Message string
	// Lasted is how long the agent has seen a fault without a break, at Epoch.
	Lasted time.Duration
	Epoch  int64
	// ShortLease is true if the agent has watched the database at the pace of a short lease.
	ShortLease bool
}

// Gone is true when neither the guard nor the database answers.
func (f Fault) Gone() bool {
	return f.Reason == v1alpha1.FaultUnreachable || f.Reason == v1alpha1.FaultPodMissing
}

// DefeatsFence is true when the guard cannot acknowledge a fence: it is gone, or cannot store the epoch.
func (f Fault) DefeatsFence() bool {
	return f.Gone() || f.Reason == v1alpha1.FaultStorageError || f.Reason == v1alpha1.FaultDiskFull
}

func (f Fault) Describe() string { return fmt.Sprintf("%s: %s", f.Reason, f.Message) }

// Copy identifies one member's replica of a dataset.
type Copy struct {
	Dataset types.NamespacedName
	Cluster string
}

// Staging describes the restored database that a guard keeps on its volume, beside the replica.
type Staging struct {
	// Run has requested the copy. It is empty if the guard has none.
	Run                   types.UID
	DoneBytes, TotalBytes int64
	Complete              bool
	// LastCommit is nil if it is unknown.
	LastCommit *metav1.Time
	// Failure is the error of the last attempt.
	Failure string
	// FreeBytes is a lower bound of the volume's free space.
	FreeBytes int64
}

// Observed is the latest observation of one replica.
type Observed struct {
	Role          v1alpha1.Role
	State         v1alpha1.MemberState
	Epoch         int64
	Position      string
	PositionBytes int64
	Timeline      int64
	LagBytes      *int64
	LagSeconds    *int64
	Guarded       v1alpha1.GuardCoverage
	// Copy is the state of the volume as its guard reports it, or is empty.
	Copy v1alpha1.CopyState
	// Acknowledges, Streaming and CaughtUp name clusters. Only a primary reports them.
	Acknowledges, Streaming, CaughtUp []string
	// Quorum names the standbys of which a primary waits for any one. Stalled are those of Streaming
	// that have stopped acknowledging.
	Quorum, Stalled []string
	// SupportsQuorum is true if the replica's driver, guard and parameters allow a quorum.
	SupportsQuorum bool
	// GuardPledges is true if the replica can be promoted without its cluster's API server.
	GuardPledges bool
	// WriteLatency is the median duration of the guard's recent test writes, or 0 if they are fast.
	WriteLatency time.Duration
	// Certificate is nil if the guard or the agent does not report the database's certificate.
	Certificate *v1alpha1.MemberCertificate
	// ClientsAwait lists the standbys that must receive the WAL written before the primary's last start,
	// before the primary accepts connections.
	ClientsAwait []string
	// Answers is nil if nothing is known.
	Answers *Answers
	Message string
	// Waits describes the work or fault that keeps the replica from its role. It continues a sentence that
	// begins with the cluster's name.
	Waits  string
	Checks []CopyCheck
	// ReplayMillis is how long a replica needs to replay the WAL that it has received. SendMillis is how
	// long a primary needs to bring each receiver up to date. Some drivers report neither.
	ReplayMillis *int64
	SendMillis   map[string]int64
	// Outdated names the planned change for which the replica must restart, or is empty.
	Outdated string
	// KnownSyncSet is the sync set that is stored on a replica's volume. KnownSyncSetVersion is its status.syncSetVersion,
	// or 0 if an older program has stored or reported it.
	KnownSyncSet        []string
	KnownSyncSetVersion int64
	// CopyID changes whenever the replica is cloned from its primary. It is empty if it is unknown.
	CopyID string
	// Fault is empty while the database works, as far as its agent knows. Crashes counts a primary's
	// unexpected exits within the last minute.
	Fault   Fault
	Crashes int32
	// GuardSilent is true when the replica is Unguarded only because its guard's report is overdue.
	GuardSilent bool
	// Synchronized is true if the storage reports that this standby has every acknowledged write. FencedPeers are
	// the clusters whose storage access this cluster blocks. VolumeID identifies the volumes, or is empty.
	Synchronized bool
	FencedPeers  []string
	VolumeID     string
	// FenceCIDRs are the ranges that this cluster's storage fence would block. They must cover the storage peer's NodeAddresses.
	FenceCIDRs, NodeAddresses []string
	// Staging is nil if the guard or the agent cannot replace the replica's data with a restored database.
	Staging *Staging
	// HeldEpoch is the last epoch in which the replica was the primary, if it has a guard.
	HeldEpoch int64
	// HeldSyncSet lists the standbys that every commit waited for at the end of HeldEpoch.
	HeldSyncSet []string
	// Age is the time since the agent made the observation, on the leader's clock.
	Age time.Duration
	// Runs is how long the replica had continuously reported running before this observation, or 0 if it
	// is not running.
	Runs time.Duration
	// Held is the time since the replica last certainly had every acknowledged write (failover/trail),
	// without a heartbeat's time in flight. It is nil if that is unknown.
	Held *time.Duration
	// SinceReceived is an upper bound of the time since the replica last received new writes from a primary
	// (trail.Progress). It is 0 if that is unknown.
	SinceReceived time.Duration
}
