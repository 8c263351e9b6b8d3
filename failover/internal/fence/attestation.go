package fence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Attestations looks for the last proof of docs/safety.md#promotion: attestations that the old
// primary's cluster is powered off. A connected cluster has power, whatever anybody attests.
func Attestations(c *runstate.Case, cluster string) approvals.Approved {
	attested, _ := findAttestations(c, cluster)
	return attested
}

// findAttestations counts the attestations of the run itself, and then those that its parent has for a whole site.
// It also returns the Approvals that have counted.
func findAttestations(c *runstate.Case, cluster string) (approvals.Approved, []*v1alpha1.Approval) {
	if d, site := findHost(c, cluster); d != nil && hostAnswers(c, d, site) {
		return approvals.Approved{Missing: fmt.Sprintf("host %s cannot be confirmed as powered off, because it answers", cluster)}, nil
	} else if d == nil && !c.Detection.Unreachable(cluster) {
		return approvals.Approved{Missing: fmt.Sprintf("cluster %s cannot be confirmed as powered off, because its heartbeats have not timed out", cluster)}, nil
	}
	if c.Attested(cluster) {
		attested, signatures := approvals.Approved{Enough: true}, c.Signatures(c.Index().RegionLoss)
		for _, a := range signatures {
			attested.By = append(attested.By, a.Spec.Approver)
		}
		slices.Sort(attested.By)
		return attested, signatures
	}
	run := c.Committed.Run
	since := run.CreationTimestamp.Time
	for _, j := range run.Status.Steps {
		if j.Name == snapshot.StepFence && j.StartedAt.After(since) {
			since = j.StartedAt.Time
		}
	}
	own, counted := CountAttestations(c.Snapshot, run, cluster, since)
	parent := c.Index().ParentOf(run)
	if own.Enough || own.Rejected != "" || parent == nil || !outages.Leaves(c.Snapshot, parent, cluster) {
		return own, counted
	}
	// A heartbeat disproves every earlier attestation.
	lastHeartbeat := c.Now.Add(-c.SinceRenewal(cluster, 0))
	if ofSite, counted := CountAttestations(c.Snapshot, parent, parent.Spec.From.Name(), lastHeartbeat); ofSite.Enough {
		return ofSite, counted
	}
	return own, counted
}

// CountAttestations counts a run's attestations that a site is powered off, and returns those that count.
func CountAttestations(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun, site string, since time.Time) (approvals.Approved, []*v1alpha1.Approval) {
	attested := approvals.CountAttestations(s, planning.ApprovalPolicy(s, run), run.Name, site, &run.Spec, since)
	return attested, slices.DeleteFunc(slices.Clone(s.Index().Approvals[run.Name]), func(a *v1alpha1.Approval) bool {
		return !approvals.Attests(a, site) || !slices.Contains(attested.By, a.Spec.Approver)
	})
}

// byAttestation returns the proof by attestation, or false if there is none.
func byAttestation(c *runstate.Case, cluster string) (Result, bool) {
	attested, counted := findAttestations(c, cluster)
	return Result{Proof: v1alpha1.FenceAttested, attestations: counted,
		Text: fmt.Sprintf("users %s have confirmed that every machine of cluster %s is powered off", strings.Join(attested.By, " and "), cluster)}, attested.Enough
}

// AwaitedAttestation names the cluster or host whose stop only an attestation can prove now, or is empty.
func (f Result) AwaitedAttestation() string {
	if f.Reason != snapshot.ReasonFenceUnproven {
		return ""
	}
	return cmp.Or(f.Host, f.cluster)
}

// attestHint tells the user how to attest when no other proof is possible.
func attestHint(c *runstate.Case, cluster string) string {
	return fmt.Sprintf(". Alternatively, two users other than the run's requester can confirm that all of cluster %s is powered off: tripodctl attest %s",
		cluster, c.Committed.Run.Name)
}
