package fence

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hostOf returns the machine outside a cluster on which its replica runs, or an empty string. A guarded replica has
// none, and the name of a cluster is never that of a host, because an attestation would then cover the cluster.
func hostOf(c *runstate.Case, d *v1alpha1.Dataset, cluster string) string {
	i := slices.IndexFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == cluster })
	if i < 0 || replicas.IsGuarded(c.Snapshot, d, cluster) {
		return ""
	}
	if _, isCluster := c.Detection.Classes[d.Spec.Members[i].Host]; isCluster {
		return ""
	}
	return d.Spec.Members[i].Host
}

// hostAnswers reports whether a cluster's agent has recently observed the replica on its host.
func hostAnswers(c *runstate.Case, d *v1alpha1.Dataset, cluster string) bool {
	o, fresh := snapshot.FreshObservation(c.Snapshot, d, cluster)
	return fresh && o.State != v1alpha1.StateUnknown
}

// findHost returns the Dataset and the cluster of the run's replica on a host, or nil.
func findHost(c *runstate.Case, host string) (*v1alpha1.Dataset, string) {
	for _, rd := range c.Committed.Run.Status.Datasets {
		d := c.Committed.Dataset(rd.Name)
		for i := 0; d != nil && host != "" && i < len(d.Spec.Members); i++ {
			if cluster := d.Spec.Members[i].Cluster; hostOf(c, d, cluster) == host {
				return d, cluster
			}
		}
	}
	return nil, ""
}

// proveOnHost is Prove for a replica on a host whose cluster is connected. The cluster's heartbeats say nothing about the
// host, so users can attest that the host alone is powered off, as long as it does not answer.
func proveOnHost(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64, name string) Result {
	found, host := proveLocally(c, d, cluster, revision, name), hostOf(c, d, cluster)
	if found.Proof != v1alpha1.FenceNone || found.Reason != "" || hostAnswers(c, d, cluster) {
		return found
	}
	if attested, counted := findAttestations(c, host); attested.Enough {
		return withinAcceptedLoss(c, d, cluster, revision, Result{Proof: v1alpha1.FenceAttested, attestations: counted,
			Text: fmt.Sprintf("users %s have confirmed that host %s is powered off", strings.Join(attested.By, " and "), host)})
	}
	if why := c.StepError(name, d.Name); why != "" {
		found.Host, found.Reason, found.Text = host, snapshot.ReasonFenceUnproven,
			fmt.Sprintf("the hub cannot prove that dataset %s has stopped on host %s (%s). Reconnect that host. Alternatively, two users other than "+
				"the run's requester can confirm that it is powered off: tripodctl attest %s", snapshot.Key(d), host, why, c.Committed.Run.Name)
	}
	return found
}
