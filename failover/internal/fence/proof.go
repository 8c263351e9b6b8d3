// Package fence looks for the proof that an old primary has stopped, and bounds what its promotion loses.
package fence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Result is what is known about whether a former primary has stopped.
type Result struct {
	Proof v1alpha1.FenceProof
	// Reason is set if no automatic proof is possible.
	Reason, Text string
	// cluster is the cluster of the former primary.
	cluster string
	// Host is set if only an attestation about the former primary's host can be a proof.
	Host string
	// Requests holds the commands whose results would be a proof.
	Requests []request
	// dataLoss is the data loss of a promotion on this proof. The attestations are those that the proof relies
	// on.
	dataLoss     dataLoss
	attestations []*v1alpha1.Approval
}

// request is a command of a step.
type request struct {
	step    string
	command snapshot.Command
}

// Prove looks for the proof that the replica in cluster has stopped (docs/safety.md#promotion).
// Its role ended with the commit at revision. name is the name of the fence step.
func Prove(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64, name string) Result {
	prove := proveLocally
	if d.StoragePeer(cluster) != "" {
		prove = proveOnStorage
	} else if hostOf(c, d, cluster) != "" && !c.Detection.Unreachable(cluster) {
		prove = proveOnHost
	}
	found := prove(c, d, cluster, revision, name)
	found.cluster = cluster
	return found
}

// proveLocally is Prove for a primary that only its own cluster can stop.
func proveLocally(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64, name string) Result {
	elapsed := leaseExpired(c, d, cluster, revision)
	guarded := replicas.IsGuarded(c.Snapshot, d, cluster)
	var kept Result
	if elapsed != "" && guarded && !c.Attested(cluster) { // a recovered hub knows nothing of the leases that the lost members gave
		if kept = stopPledges(c, d, cluster, name); kept.Text == "" {
			asks := kept.Requests
			kept = withinAcceptedLoss(c, d, cluster, revision, Result{Proof: v1alpha1.FenceElapsed,
				Text: elapsed + ", which forces the database to stop" + whyPledgesExpired(c, d, cluster)})
			if kept.Requests = asks; kept.Proof != v1alpha1.FenceNone {
				return kept
			}
		}
	}
	if c.Detection.Unreachable(cluster) {
		if attested, ok := byAttestation(c, cluster); ok {
			attested = withinAcceptedLoss(c, d, cluster, revision, attested)
			attested.Requests = kept.Requests
			return attested
		}
		switch {
		case kept.Text != "":
		case !guarded:
			kept.Reason, kept.Text = snapshot.ReasonFenceUnproven,
				fmt.Sprintf("the hub cannot prove that the old primary has stopped. Cluster %s is disconnected, and dataset %s does not stop writing there "+
					"automatically. Reconnect cluster %s%s",
					cluster, snapshot.Key(d), cluster, attestHint(c, cluster))
		default:
			kept.Text = fmt.Sprintf("the run is waiting for the lease of cluster %s to expire. "+
				"The old primary then stops itself, and a standby can be promoted safely", cluster)
		}
		return kept
	}
	found := byAgent(c, d, cluster, name)
	asks := append(slices.Clip(kept.Requests), found.Requests...)
	if found.dataLoss = kept.dataLoss; found.Proof != v1alpha1.FenceNone {
		found = withinAcceptedLoss(c, d, cluster, revision, found)
	}
	found.Requests = asks
	return found
}

// byAgent asks the agent of a connected cluster to stop its replica.
func byAgent(c *runstate.Case, d *v1alpha1.Dataset, cluster, name string) Result {
	found := Result{Requests: []request{{name, commandFor(d, cluster, snapshot.VerbFence)}}}
	switch result, done := c.Result(name, d.Name); {
	case done && result.Outcome == snapshot.Done:
		found.Proof, found.Text = v1alpha1.FenceAcknowledged, result.Message
	case done && result.Outcome == snapshot.Refused:
		found.Reason, found.Text = snapshot.ReasonRefused,
			fmt.Sprintf("cluster %s refused to fence its primary of dataset %s: %s%s",
				cluster, snapshot.Key(d), result.Message, c.ResumeHint())
	default:
		found.Text = whyNotFenced(c, d, cluster, name)
	}
	return found
}

func commandFor(d *v1alpha1.Dataset, cluster string, verb snapshot.Verb) snapshot.Command {
	return snapshot.Command{Cluster: cluster, Dataset: snapshot.Key(d), Verb: verb, Epoch: d.Status.Epoch, Primary: d.Status.Primary}
}

// leaseExpired explains why an enforcing guard must have stopped its primary by now, or is empty.
func leaseExpired(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64) string {
	// It takes an agent most of a full lease to report a guard that has stopped enforcing.
	if over, age := c.Fence(cluster, revision); over && (c.Detection.Classes[cluster] == detection.Lost || age >= c.Config.Lease) {
		return "the database's lease has expired"
	}
	former := snapshot.Copy{Dataset: snapshot.Key(d), Cluster: cluster}
	if o := c.Observed[former]; o.Fault.DefeatsFence() && o.Age <= c.Config.Fresh && c.ProofsOver != nil && c.ProofsOver(former, revision) {
		return "the last lease that reached the database pod has expired"
	}
	return ""
}

// withinAcceptedLoss returns the proof, or a request for approval if the promotion would lose more data
// than was accepted.
func withinAcceptedLoss(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64, proof Result) Result {
	proof.dataLoss = dataLossOf(c, d, cluster, revision)
	if proof.dataLoss.question == "" {
		return proof
	}
	return Result{Reason: snapshot.ReasonLossGrown, Text: proof.dataLoss.question, dataLoss: proof.dataLoss}
}

// whyNotFenced explains why a connected replica is not proven stopped yet, and what else would prove
// it. It is empty until an attempt has failed. The text remains during later attempts, so that users can
// read it.
func whyNotFenced(c *runstate.Case, d *v1alpha1.Dataset, cluster, name string) string {
	why := c.StepError(name, d.Name)
	if why == "" {
		return ""
	}
	if replicas.IsGuarded(c.Snapshot, d, cluster) {
		return fmt.Sprintf("cluster %s has not confirmed that the old primary has stopped (%s). "+
			"The run is waiting until that primary's lease expires, which forces it to stop",
			cluster, why)
	}
	return fmt.Sprintf("the run must stop the old primary in cluster %s before it promotes a standby, and is retrying (%s)%s",
		cluster, why, attestHint(c, cluster))
}

// Combine combines the proof that the last target has stopped with the state of the primary before it, which
// may be running on that target's pledge.
func (f Result) Combine(earlier Result, former, last string) Result {
	if earlier.Proof != v1alpha1.FenceNone {
		f.Text += fmt.Sprintf(". The earlier primary in cluster %s has also stopped: %s (proof %s)", former, earlier.Text, earlier.Proof)
		return f
	}
	if earlier.Text == "" {
		earlier.Text = fmt.Sprintf(
			"the run is waiting for an earlier primary, in cluster %s, to stop. That primary may accept writes for as long as it can reach cluster %s",
			former, last)
	}
	return earlier
}

// Record records what a result relies on, and sends the commands that it still needs.
func Record(x *runstate.Step, d *v1alpha1.Dataset, f Result) {
	for _, r := range f.Requests {
		x.Send(r.step, r.command)
		if result, done := x.Result(r.step, d.Name); done && result.Outcome == snapshot.Done && r.command.Verb == snapshot.VerbWithhold {
			x.Finish(r.step, r.command.Cluster, d.Name, result.Message)
		}
	}
	if d.Spec.Fencing == v1alpha1.FencingStorage {
		recordOnStorage(x, d, f)
	}
	recordDataLoss(x.Journal, d, f.dataLoss)
	for _, a := range f.attestations {
		x.Note(snapshot.NoteApproval, a.Spec.Approver, fmt.Sprintf("the user confirmed in Approval %s that %s is powered off. Comment: %s",
			a.Name, cmp.Or(a.Spec.PoweredOff, f.cluster), a.Spec.Comment), 0)
	}
}

// whyProvable explains why a proof that a former primary has stopped has become possible, or is empty.
func whyProvable(c *runstate.Case, d *v1alpha1.Dataset, cluster string) string {
	if c.Detection.Connected(cluster) {
		return fmt.Sprintf("cluster %s is connected again", cluster)
	}
	subject := "cluster " + cluster
	if onHost, site := findHost(c, cluster); onHost != nil {
		if subject = "host " + cluster; hostAnswers(c, onHost, site) || c.Detection.Unreachable(site) {
			return fmt.Sprintf("%s answers again, or cluster %s is lost too", subject, site)
		}
	}
	if attested := Attestations(c, cluster); attested.Enough {
		return fmt.Sprintf("users %s have confirmed that %s is powered off", strings.Join(attested.By, " and "), subject)
	}
	if peer := d.StoragePeer(cluster); c.Detection.Classes[peer] == detection.Healthy && isLost(c, cluster) {
		return fmt.Sprintf("cluster %s is connected again, and can block the storage access of cluster %s", peer, cluster)
	}
	if canStopPledges(c, d, cluster) {
		return fmt.Sprintf("the hub can now make the old primary in cluster %s stop, because the clusters of its standbys are connected again", cluster)
	}
	return ""
}

// WhyProvableNow does the same for the old primaries of a paused run.
func WhyProvableNow(c *runstate.Case) string {
	for _, rd := range c.Committed.Run.Status.Datasets {
		d := c.Committed.Dataset(rd.Name)
		// A proof for another dataset would only make the run resume and pause again.
		if d == nil || rd.AwaitsAttestation == "" && c.Committed.Run.AwaitedAttestation() != "" {
			continue
		}
		if why := whyProvable(c, d, cmp.Or(rd.AwaitsAttestation, rd.PreviousPrimary)); why != "" {
			return why
		}
	}
	return ""
}
