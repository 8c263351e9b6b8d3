package failover

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// finding is what is known about whether a former primary has stopped.
type finding struct {
	proof v1alpha1.FenceProof
	// reason is set when nothing will prove it by itself.
	reason, text string
	// asks are the commands whose answers would prove it.
	asks []request
	// toll is what a promotion costs that rests on this, and witnesses are the words of
	// people on which it does.
	toll      toll
	witnesses []*v1alpha1.Approval
}

// request is a command of a step.
type request struct {
	step    string
	command Command
}

// prover looks for the proof that an old primary has stopped, and counts what it costs.
type prover struct{ *Case }

// stopped looks for the proof that the copy of cluster, whose role ended with the commit
// at revision, has stopped (docs/safety.md#promotion). name is that of the fence's step.
func (c prover) stopped(d *v1alpha1.Dataset, cluster string, revision int64, name string) finding {
	elapsed := c.elapsed(d, cluster, revision)
	guarded := c.copies().guarded(d, cluster)
	var kept finding
	if elapsed != "" && guarded {
		if kept = c.withheld(d, cluster, name); kept.text == "" {
			asks := kept.asks
			kept = c.affordable(d, cluster, revision, finding{proof: v1alpha1.FenceElapsed,
				text: elapsed + " and every writer was guarded" + c.pledgesOver(d, cluster)})
			if kept.asks = asks; kept.proof != v1alpha1.FenceNone {
				return kept
			}
		}
	}
	if class := c.det.Classes[cluster]; class == Lost || class == "" {
		if word := c.attested(cluster); word.Enough {
			sworn := c.affordable(d, cluster, revision, c.sworn(cluster, word))
			sworn.asks = kept.asks
			return sworn
		}
		switch {
		case kept.text != "":
		case !guarded:
			kept.reason, kept.text = ReasonFenceUnproven, fmt.Sprintf("%s is not heard and dataset %s was not fully guarded there, so nothing proves that it has stopped: "+
				"bring %s back in reach; it is then fenced and the run goes on%s", cluster, key(d), cluster, c.attestHint(cluster))
		default:
			kept.text = fmt.Sprintf("waiting for the lease of %s to be surely over", cluster)
		}
		return kept
	}
	asks := append(slices.Clip(kept.asks), request{name, Command{Cluster: cluster, Dataset: key(d), Verb: VerbFence, Epoch: d.Status.Epoch, Primary: d.Status.Primary}})
	found := finding{toll: kept.toll}
	switch result, done := c.answer(name, d.Name); {
	case done && result.Outcome == Done:
		found = c.affordable(d, cluster, revision, finding{proof: v1alpha1.FenceAcknowledged, text: result.Message})
	case done && result.Outcome == Refused:
		found.reason, found.text = ReasonRefused, fmt.Sprintf("%s refused the fence of %s at epoch %d: %s%s", cluster, key(d), d.Status.Epoch, result.Message, c.resumeHint())
	default:
		found.text = c.unfenced(d, cluster, name)
	}
	found.asks = asks
	return found
}

// elapsed says why a guard that enforces has stopped its primary by now, or is empty.
func (c prover) elapsed(d *v1alpha1.Dataset, cluster string, revision int64) string {
	// It takes an agent most of a full lease to report a guard that has stopped enforcing.
	if over, age := c.Fence(cluster, revision); over && (c.det.Classes[cluster] == Lost || age >= c.Config.Lease) {
		return "every lease that named the role is surely over"
	}
	former := Copy{key(d), cluster}
	if o := c.Observed[former]; o.Fault.defeatsFence() && o.Age <= c.Config.Fresh && c.ProofsOver != nil && c.ProofsOver(former, revision) {
		return "every proof of the role that its guard was given is surely over"
	}
	return ""
}

// affordable is a proof, or, where a promotion that rests on it would lose more than was
// accepted, that.
func (c prover) affordable(d *v1alpha1.Dataset, cluster string, revision int64, proof finding) finding {
	proof.toll = c.tollOf(d, cluster, revision)
	if proof.toll.question == "" {
		return proof
	}
	return finding{reason: ReasonLossGrown, text: proof.toll.question, toll: proof.toll}
}

// unfenced says why a copy that is heard is not proven stopped yet, as its last
// attempt did, and what else would prove it; empty while nothing has failed. It stays
// through the attempts that follow: a person reads it between two of them.
func (c prover) unfenced(d *v1alpha1.Dataset, cluster, name string) string {
	why := c.failure(name, d.Name)
	if why == "" {
		return ""
	}
	if c.copies().guarded(d, cluster) {
		return fmt.Sprintf("%s did not acknowledge the fence (%s): waiting until its guard's lease is surely over", cluster, why)
	}
	return fmt.Sprintf("%s is not proven stopped, and asked again: %s%s", cluster, why, c.attestHint(cluster))
}

// and adds to the proof that the last target has stopped what is known of the primary
// before it, which may live on a pledge of that target.
func (f finding) and(earlier finding, former, last string) finding {
	if earlier.proof != v1alpha1.FenceNone {
		f.text += fmt.Sprintf("; and %s by %s: %s", former, earlier.proof, earlier.text)
		return f
	}
	if earlier.text == "" {
		earlier.text = fmt.Sprintf("%s may live on a pledge of %s: waiting for the proof that it has stopped, too", former, last)
	}
	return earlier
}

// learn takes to the journal what a finding rests on, and asks for what it lacks.
func (x *step) learn(d *v1alpha1.Dataset, f finding) {
	for _, r := range f.asks {
		x.ask(r.step, r.command)
		if result, done := x.answer(r.step, d.Name); done && result.Outcome == Done && r.command.Verb == VerbWithhold {
			x.finish(r.step, r.command.Cluster, d.Name, result.Message)
		}
	}
	x.pay(d, f.toll)
	for _, a := range f.witnesses {
		x.note(NoteApproval, a.Spec.Approver, fmt.Sprintf("attests in %s that %s is without power: %s", a.Name, a.Spec.PoweredOff, a.Spec.Comment), 0)
	}
}

// sworn is the proof by attestation.
func (c prover) sworn(cluster string, word Approved) finding {
	f := finding{proof: v1alpha1.FenceAttested, text: fmt.Sprintf("%s attest that every machine of %s is without power", strings.Join(word.By, " and "), cluster)}
	for _, a := range c.indexed().approvals[c.was.Run.Name] {
		if attests(a, cluster) && slices.Contains(word.By, a.Spec.Approver) {
			f.witnesses = append(f.witnesses, a)
		}
	}
	return f
}

// provable says why the stop of a former primary may be proven now, where nothing
// proved it before, or is empty.
func (c prover) provable(d *v1alpha1.Dataset, cluster string) string {
	if class := c.det.Classes[cluster]; class == Healthy || class == Unobservable {
		return cluster + " is heard again"
	}
	if word := c.attested(cluster); word.Enough {
		return fmt.Sprintf("%s attest that %s is without power", strings.Join(word.By, " and "), cluster)
	}
	if c.withholdable(d, cluster) {
		return "everybody whose pledges may keep " + cluster + " alive is heard again"
	}
	return ""
}

// provableNow says why an old primary may be proven stopped now, or is empty.
func (c prover) provableNow() string {
	for _, rd := range c.was.Run.Status.Datasets {
		d := c.was.dataset(rd.Name)
		if d == nil {
			continue
		}
		why := c.provable(d, rd.PreviousPrimary)
		if lingers(d, &rd) && why != "" {
			why = c.provable(d, d.Status.Lingers)
		}
		if why != "" {
			return why
		}
	}
	return ""
}
