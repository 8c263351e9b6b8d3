package effector_test

import (
	"maps"
	"slices"
	"syscall"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/workload"
)

// workloadFaultsByName are injected while the clients write. Each leaves every guard running.
// A power loss kills a center's processes at once; its disk keeps even what was not flushed.
var workloadFaultsByName = map[string]func(*workloadRig){
	"none":               func(*workloadRig) {},
	"standby-power-loss": func(r *workloadRig) { r.powerCycle(r.standby) },
	"replica-power-loss": func(r *workloadRig) { r.powerCycle(asynchronousReplica) },
	"primary-power-loss": func(r *workloadRig) { r.powerCycle(r.primary) },
	"standby-kill":       func(r *workloadRig) { r.killServer(r.standby) },
	"primary-kill":       func(r *workloadRig) { r.killServer(r.primary) },
	"lagging-standby-power-loss": func(r *workloadRig) {
		r.makeStandbyLag()
		r.powerCycle(r.standby)
	},
	"lagging-standby-failover": func(r *workloadRig) {
		r.makeStandbyLag()
		r.powerOff(r.standby)
		r.losePrimary()
		r.comeBack(r.standby)
		r.promoteStandby()
	},
	"failover": func(r *workloadRig) {
		r.losePrimary()
		r.promoteStandby()
	},
	"switchover":          (*workloadRig).switchOver,
	"replica-volume-loss": func(r *workloadRig) { r.loseVolume(asynchronousReplica) },
	"standby-volume-loss": func(r *workloadRig) { r.loseVolume(r.standby) },
}

// overlappingFaultsByName hit a second server before the first has recovered. Only seeds with a DBA use them.
var overlappingFaultsByName = map[string]func(*workloadRig){
	"blackout": func(r *workloadRig) {
		r.blackOut()
		r.restorePower(r.primary, r.standby, asynchronousReplica)
	},
	"blackout-during-recovery": func(r *workloadRig) {
		for range 2 {
			r.blackOut()
			r.restorePower(r.primary, r.standby, asynchronousReplica)
		}
	},
	"blackout-and-failover": func(r *workloadRig) {
		r.losePrimary()
		r.blackOut()
		r.restorePower(r.standby, asynchronousReplica)
		r.promoteStandby()
	},
	// No commit may be acknowledged between the two losses.
	"standby-loss-and-failover": func(r *workloadRig) {
		r.powerOff(r.standby)
		r.awaitGuardLoss(r.standby)
		r.losePrimary()
		r.comeBack(r.standby)
		r.promoteStandby()
	},
	"failover-during-clone": func(r *workloadRig) {
		r.startClone(asynchronousReplica)
		r.losePrimary()
		r.promoteStandby()
	},
	"primary-power-loss-during-clone": func(r *workloadRig) {
		r.startClone(r.standby)
		r.powerCycle(r.primary)
	},
	"failover-and-new-primary-power-loss": func(r *workloadRig) {
		r.losePrimary()
		r.promoteStandby()
		r.powerCycle(r.primary)
	},
	"switchover-without-replica": func(r *workloadRig) {
		r.powerOff(asynchronousReplica)
		r.switchOver()
		r.comeBack(asynchronousReplica)
	},
}

func (r *workloadRig) blackOut() {
	names := shuffled(r.random, slices.Sorted(maps.Keys(r.centers)))
	for _, name := range names {
		r.powerOff(name)
	}
	for _, name := range names {
		r.awaitGuardLoss(name)
	}
}

func (r *workloadRig) restorePower(names ...string) {
	for _, name := range shuffled(r.random, names) {
		r.comeBack(name)
	}
}

func (r *workloadRig) awaitGuardLoss(name string) {
	r.eventually("the agent in "+name+" reports the loss of its guard", func() bool { return !r.observed(name).GetGuardKnown() })
}

// startClone returns when a replica with an empty volume is being cloned, or has been.
func (r *workloadRig) startClone(name string) {
	r.powerOff(name)
	r.awaitGuardLoss(name)
	r.replaceWithEmptyVolume(name)
	r.eventually(name+" starts a clone", func() bool {
		o := r.observed(name)
		return o.GetCopy() == "Partial" || o.GetCopy() == "Whole"
	})
}

func (r *workloadRig) replaceWithEmptyVolume(name string) {
	r.eraseVolume(name)
	r.comeBack(name)
}

// loseVolume has a replica cloned again while the clients write, or wait for it.
func (r *workloadRig) loseVolume(name string) {
	r.powerOff(name)
	r.replaceWithEmptyVolume(name)
	r.writeMore(r.load.Cycle())
}

func (r *workloadRig) powerCycle(name string) {
	r.powerOff(name)
	r.comeBack(name)
}

// killServer kills the database's main process, as the OOM killer does. The guard keeps running.
func (r *workloadRig) killServer(name string) {
	pid := r.serverProcess(name)
	// The guard restarts a primary whose waiting commit blocks the standby's clone, or its login after an interruption.
	if r.hasMemoryTables || r.dba != nil && r.dba.interruptedReplication {
		r.eventually("a database server runs in "+name, func() bool {
			pid = r.serverProcess(name)
			return pid != 0
		})
	}
	if pid == 0 {
		r.t.Fatalf("no database server runs in %s", name)
	}
	must(r.t, syscall.Kill(pid, syscall.SIGKILL))
	r.eventually("the database in "+name+" restarts", func() bool {
		restarted := r.serverProcess(name)
		return restarted != 0 && restarted != pid
	})
}

// makeStandbyLag has the standby acknowledge every kind of operation without applying it.
func (r *workloadRig) makeStandbyLag() {
	admin := r.family.admin(r.standby)
	r.t.Cleanup(func() { admin.Close() })
	crashes := r.createSelectCrashes(r.standby)
	r.poll("the standby pauses", func() error {
		_, err := admin.ExecContext(r.t.Context(), r.family.pauseApply)
		if r.createSelectCrashes(r.standby) == crashes { // After that crash of MySQL, the standby must return.
			must(r.t, err)
		}
		return err
	})
	r.writeMore(2 * r.load.Cycle())
}

func (r *workloadRig) losePrimary() {
	r.mayDiverge = !r.observed(r.primary).GetAnswers().GetEnforced() || r.family.dialect != workload.PostgreSQL
	r.powerOff(r.primary)
}

// promoteStandby fails over from a primary that is powered off, and brings that one back as the standby.
// If a crash has made the standby unusable, the old primary resumes when it returns, as it does with a hub.
func (r *workloadRig) promoteStandby() {
	result := r.grantAndPromote(func() {})
	if result.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
		r.comeBack(r.standby)
		return
	}
	r.t.Logf("the old primary resumes: %s", result.GetMessage())
	r.comeBack(r.standby)
	result = r.grantAndPromote(func() {
		if fenced := r.order(r.standby, agentv1.Verb_VERB_FENCE, nil).GetObservation(); fenced.GetHeldEpoch() >= r.epoch-1 {
			r.t.Fatalf("%s cannot be promoted, but has held epoch %d", r.standby, fenced.GetHeldEpoch())
		}
	})
	if result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
		r.t.Fatalf("the old primary cannot resume: %s", result.GetMessage())
	}
}

// grantAndPromote makes the standby the primary of the next epoch.
func (r *workloadRig) grantAndPromote(fence func()) *agentv1.DirectiveResult {
	r.primary, r.standby = r.standby, r.primary
	r.commit(func() { r.fleet.primary, r.epoch, r.fencing = r.primary, r.epoch+1, true })
	fence()
	r.commit(func() { r.fencing = false })
	result := r.order(r.primary, agentv1.Verb_VERB_PROMOTE, func(d *agentv1.Directive) { d.Role.SyncSet = []string{r.primary} })
	r.commit(func() { r.syncSet = []string{r.primary} })
	return result
}

func (r *workloadRig) switchOver() {
	var closed *agentv1.DatasetObservation
	finalPosition := func(d *agentv1.Directive) { d.PositionBytes = closed.GetPositionBytes() }
	if r.dba != nil && r.dba.mayAbortSwitchover() {
		result := r.direct(r.primary, agentv1.Verb_VERB_CLOSE, 20*time.Second, r.decide(func() {}))
		if closed = result.GetObservation(); result.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
			result = r.direct(r.standby, agentv1.Verb_VERB_CATCH_UP, 20*time.Second, finalPosition)
		}
		if result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
			r.t.Logf("rolling the switchover back, as the hub does: %s", result.GetMessage())
			r.order(r.primary, agentv1.Verb_VERB_PROMOTE, r.decide(func() {}))
			return
		}
	} else {
		closed = r.order(r.primary, agentv1.Verb_VERB_CLOSE, r.decide(func() {})).GetObservation()
	}
	r.order(r.standby, agentv1.Verb_VERB_CATCH_UP, finalPosition)
	r.takeOver(r.primary, r.standby)
	r.primary, r.standby = r.standby, r.primary
	r.commit(func() { r.syncSet = []string{r.primary, r.standby} })
}
