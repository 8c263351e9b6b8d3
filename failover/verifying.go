package failover

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// verifying is the last phase of a move.
type verifying struct{ *step }

// advance proves by a write through the driver that the new primary serves.
func (x verifying) advance() {
	x.tooLate()
	if x.settleAll(); !x.settled() { // written together with the journal that is here already
		return
	}
	all := true
	for _, rd := range x.status().Datasets {
		d := x.was.dataset(rd.Name)
		if d == nil || d.Status.Epoch > rd.Epoch || x.succeeded(stepVerify, rd.Name) {
			continue // done, or overtaken: it is another run's to verify
		}
		x.ask(stepVerify, Command{Cluster: rd.Target, Dataset: key(d), Verb: VerbProbe, Epoch: rd.Epoch, Primary: rd.Target, SyncSet: d.Status.SyncSet})
		result, done := x.answer(stepVerify, rd.Name)
		switch {
		case done && result.Outcome == Done:
			fact := "a probe write on " + key(d).String() + " succeeded"
			if result.Proof != "" {
				fact = "a probe of " + key(d).String() + " succeeded without a write: " + result.Proof
			}
			x.finish(stepVerify, rd.Target, rd.Name, result.Message)
			x.note(NoteResult, rd.Target, fact, 0)
		case done && result.Outcome == Refused:
			x.pause(ReasonUnverified, fmt.Sprintf("%s refused the probe of %s: %s%s", rd.Target, key(d), result.Message, x.resumeHint()))
			return
		default:
			all = false
		}
	}
	if !all {
		return
	}
	starting, over := x.obstacles.starting()
	if !over {
		x.heed(starting)
		return
	}
	if h := x.dueHook(v1alpha1.RunCompleted); h != nil {
		x.hooking.do(h, hookStep+h.Name)
		return
	}
	if x.complete(); starting != nil {
		x.heed(starting)
	}
	x.tooLate()
	x.tellMisspelt()
	x.hooking.tellFailedHooks()
}
