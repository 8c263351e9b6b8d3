package failover

import (
	"fmt"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CountAttestations judges who swears that cluster is without power. What counts for
// an approval counts here: the identity that the server stamped, the plan's groups,
// the expiry; never the requester; nothing from before the question. Two different
// people are needed, however few the plan asks for otherwise. One who rejects doubts
// it, and then nobody's word counts.
func CountAttestations(s *Snapshot, policy v1alpha1.ApprovalPolicy, run, cluster string, order *v1alpha1.RecoveryRunSpec, since time.Time) Approved {
	q := question{policy: policy, order: order, since: since, required: max(v1alpha1.Attesters, int(policy.Required)), noun: "attestations"}
	return q.count(s, run, func(a *v1alpha1.Approval) bool { return attests(a, cluster) })
}

func attests(a *v1alpha1.Approval, cluster string) bool {
	return a.Spec.Step == v1alpha1.StepAttest && a.Spec.PoweredOff == cluster
}

// attested looks for the last of the proofs of docs/safety.md#promotion: people who swear
// that the cluster of the old primary has no power. Who is heard has power, whatever
// anybody swears.
func (c prover) attested(cluster string) Approved {
	if class := c.det.Classes[cluster]; class != Lost && class != "" {
		return Approved{Missing: cluster + " is heard"}
	}
	run := c.was.Run
	since := run.CreationTimestamp.Time
	for _, j := range run.Status.Steps {
		if j.Name == stepFence && j.StartedAt.After(since) {
			since = j.StartedAt.Time
		}
	}
	return CountAttestations(c.Snapshot, c.planning().policyOf(run), run.Name, cluster, &run.Spec, since)
}

// attestHint says how a person can prove what nothing else proves.
func (c prover) attestHint(cluster string) string {
	return fmt.Sprintf("; or, if every machine of %s is without power, two people swear it, neither of whom requested the run: tripodctl attest %s", cluster, c.was.Run.Name)
}
