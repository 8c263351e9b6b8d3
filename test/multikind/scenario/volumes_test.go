package scenario

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S50: a volume moves to the other center and back under its clients. A switchover waits while the mirror is broken. Then the source's
// storage stands still during a move: nothing says that the last writes have arrived, so it returns.
func TestS50AVolumeMovesByPlan(t *testing.T) {
	f := fleet(t)
	s := deployScribe(t, f, "", "data")
	s.switchover(scribeAway)
	s.switchover(scribeHome)
	s.drill(scribeAway)

	// Both VolumeReplications keep their healthy conditions while the mirror is broken.
	wrote := s.count(scribeAway)
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: center.Storage, Center: scribeAway})
	s.awaitDataset("the broken mirror is reported", func(d *v1alpha1.Dataset) bool { return !stateIs(d, scribeAway, v1alpha1.StateDetached) })
	run := f.order(t, "switchover", s.application(), "--to", scribeAway, "--pause-limit", "8s")
	f.comesTo(t, run, v1alpha1.RunPreflight, "is not replicating")
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: center.Storage, Center: scribeAway})
	f.comesTo(t, run, v1alpha1.RunAwaitingApproval)

	f.inject(t, fault.Fault{Kind: fault.Stop, Process: center.Storage, Center: scribeHome})
	s.as(s.people[0], "approve", run)
	f.comesTo(t, run, v1alpha1.RunReturning)
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: center.Storage, Center: scribeHome})
	f.comesTo(t, run, v1alpha1.RunAborted)
	s.awaitDataset("the source is the primary again", func(d *v1alpha1.Dataset) bool {
		return d.Status.Phase != v1alpha1.DatasetSteady || d.Status.Primary != scribeHome
	})
	s.await(t, scribeHome, 50)
	s.inStep(scribeHome)
	all := slices.Concat(s.acknowledged(scribeHome), s.acknowledged(scribeAway))
	if lost, double, _ := judge(all, nil, s.lines(scribeHome, 0)); lost+double != 0 || s.count(scribeAway) != wrote {
		t.Errorf("after the return %d lines are lost and %d double, and the target has acknowledged %d", lost, double, s.count(scribeAway)-wrote)
	}
}

const scribeFence = `
apiVersion: csiaddons.openshift.io/v1alpha1
kind: NetworkFence
metadata: {name: scribe-home, annotations: {tripod.dev/raised-by: %s/files}}
spec: {networkFenceClassName: btrfs, fenceState: Unfenced, cidrs: [%s/32]}
`

// S51: the volume's center loses power with writes that were never sent. The run shows a bound,
// and goes on when a person has accepted it and two have attested. Then the center returns, and
// its kubelet starts the old pod before its agent has heard the hub.
func TestS51AVolumesCenterLosesPowerAndReturns(t *testing.T) {
	f := fleet(t)
	s := deployScribe(t, f, ", networkFence: scribe-home", "data")
	s.kubectl("direct-"+scribeAway, fmt.Sprintf(scribeFence, s.namespace, f.address(scribeHome)), "apply", "-f", "-")
	t.Cleanup(func() { drop(t, f, "direct-"+scribeAway, "networkfence/scribe-home") })
	if err := f.LeadFrom(t.Context(), "north-1"); err != nil {
		t.Fatal(err)
	}
	s.await(t, scribeHome, 150) // the new leader hears how far the copy is behind
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: center.Storage, Center: scribeAway})
	s.await(t, scribeHome, 100)
	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: scribeHome})
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: center.Storage, Center: scribeAway})

	run, shown := s.acceptLoss()
	f.awaitRunReason(t, run, v1alpha1.RunPaused, v1alpha1.ReasonFenceUnproven, scribeHome)
	var sworn int64
	for _, person := range s.people {
		sworn = traffic.Monotonic()
		s.as(person, "attest", run, "--powered-off", scribeHome)
	}
	f.comesTo(t, run, v1alpha1.RunCompleted)
	s.await(t, scribeAway, 50)
	lost := s.lostWithin(run, shown, sworn)
	says(t, s.kubectl("direct-"+scribeAway, "", "get", "networkfence/scribe-home", "-o", "jsonpath={.spec.fenceState} {.status.result}"), "Fenced Succeeded")

	wrote := s.count(scribeHome)
	if err := f.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	// The fence blocks the old center's mirror, so it must be lifted as soon as the old pod is gone.
	s.kubectl("direct-"+scribeHome, "", "wait", "deployment/scribe", "--for=jsonpath={.spec.replicas}=0", "--timeout=1m")
	s.kubectl("direct-"+scribeHome, "", "wait", "pods", "--selector=app=scribe", "--for=delete", "--timeout=1m")
	s.kubectl("direct-"+scribeAway, "", "patch", "networkfence/scribe-home", "--type=merge", "--patch", `{"spec":{"fenceState":"Unfenced"}}`)
	s.keepsAside(scribeHome, scribeAway, lost)
	if n := s.count(scribeHome) - wrote; n != 0 {
		t.Errorf("the old pod has acknowledged %d lines after its center's return", n)
	}
	all := s.acknowledged(scribeAway)
	held := s.lines(scribeAway, 0)
	if missing, _, _ := judge(all, nil, held); missing != 0 || slices.Contains(held, lost[0].line) {
		t.Errorf("the old center's return has changed the primary: it lacks %d lines", missing)
	}
}

// awaitRun returns a run of the scribe that is in the given phase.
func (s *scribe) awaitRun(phase v1alpha1.RunPhase) (run v1alpha1.RecoveryRun) {
	s.t.Helper()
	err := s.fleet.await(s.t.Context(), time.Minute, "a run of the scribe is "+string(phase), func(ctx context.Context) (string, error) {
		api, err := s.fleet.API(scribeHome)
		var list v1alpha1.RecoveryRunList
		if err == nil {
			err = api.List(ctx, &list)
		}
		var others []string
		for _, run = range list.Items {
			if run.Spec.Application.Namespace != s.namespace {
				continue
			}
			if run.Status.Phase == phase {
				return "", nil
			}
			others = append(others, fmt.Sprintf("%s (%s)", run.Status.Phase, run.Status.Message))
		}
		return fmt.Sprintf("its runs are %q", others), err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return run
}

// acceptLoss approves the scribe's run with the bound that it shows.
func (s *scribe) acceptLoss() (run string, shown int64) {
	s.t.Helper()
	asking := s.awaitRun(v1alpha1.RunAwaitingApproval)
	s.t.Log(asking.Status.Message)
	if loss := asking.Status.Loss; loss == nil || !loss.Possible || loss.Extent == v1alpha1.LossUnknown {
		s.t.Fatalf("the run shows no bound: %+v", loss)
	}
	s.as(s.people[0], "approve", asking.Name, "--accept-loss", strconv.FormatInt(asking.Status.Loss.Seconds, 10))
	return asking.Name, asking.Status.Loss.Seconds
}

// lostWithin returns the lines that the new primary lacks. The oldest must lie within the seconds
// before the proof that the run has recorded, and those within what was shown.
func (s *scribe) lostWithin(run string, shown, beforeProof int64) []written {
	s.t.Helper()
	held := s.lines(scribeAway, 0)
	lost := slices.DeleteFunc(s.acknowledged(scribeHome), func(w written) bool { return slices.Contains(held, w.line) })
	r, err := s.fleet.recoveryRun(s.t.Context(), run)
	if err != nil || len(lost) == 0 || r.Status.Datasets[0].LossSeconds == nil {
		s.t.Fatalf("%d lines are lost, and the run says %+v: %v", len(lost), r.Status.Datasets, err)
	}
	recorded, age := *r.Status.Datasets[0].LossSeconds, time.Duration(beforeProof-lost[0].answered)
	s.t.Logf("%d lines of %v are lost, the oldest %v before the proof; %d s were recorded, %d s shown",
		len(lost), time.Duration(lost[len(lost)-1].answered-lost[0].answered).Round(time.Millisecond), age.Round(time.Millisecond), recorded, shown)
	if age > time.Duration(recorded)*time.Second || recorded > shown {
		s.t.Error("more is lost than was shown")
	}
	return lost
}

// keepsAside sees the old copy diverged until a person approves, and then finds the lost lines in
// its snapshot.
func (s *scribe) keepsAside(old, primary string, lost []written) {
	s.t.Helper()
	d := s.awaitDataset("the old copy has diverged", func(d *v1alpha1.Dataset) bool {
		return !stateIs(d, old, v1alpha1.StateDiverged) || !meta.IsStatusConditionTrue(d.Status.Conditions, "Diverged") ||
			!strings.Contains(memberOf(d, old).Message, "split-brain")
	})
	s.t.Log(memberOf(d, old).Message)
	says(s.t, memberOf(d, old).Message, " bytes after the synchronization at ")
	s.approveDiscard(d, old)
	s.inStep(primary)
	kept := s.restored(old,
		s.kubectl("direct-"+old, "", "get", "volumesnapshots", "-l", "tripod.dev/dataset=files", "-o", "jsonpath={.items[*].metadata.name}"))
	if missing, _, _ := judge(lost, nil, kept); missing != 0 {
		s.t.Errorf("the snapshot lacks %d of the %d lost lines", missing, len(lost))
	}
}

func (s *scribe) approveDiscard(d *v1alpha1.Dataset, old string) {
	s.t.Helper()
	subject := v1alpha1.Discard{Namespace: d.Namespace, Dataset: d.Name, Cluster: old, Epoch: d.Status.Epoch}.Subject()
	must(s.t)(s.fleet.Tripodctl(s.t.Context(), "approve", subject))
}

// S52: the scribe writes each line to one volume and then to another. In every state that the other
// center receives, the second is level with the first or one line behind. So it is after a failover
// that is ordered while the old center lives, whose agent acknowledges the fence.
func TestS52AConsistencyGroupFailsOver(t *testing.T) {
	f := fleet(t)
	s := deployScribe(t, f, "", "first", "second")
	seen := map[int]bool{}
	err := f.await(t.Context(), time.Minute, "eight states were received", func(ctx context.Context) (string, error) {
		// A state that is still being received has volumes that can be written to.
		out, err := s.inPool(ctx, scribeAway,
			"cd $(ls -d sets/*"+s.namespace+"*/[0-9]* | head -1) && for v in first second; do btrfs property get -ts $v ro; wc -l <$v/lines; done")
		var first, second int
		if _, torn := fmt.Sscanf(out, "ro=true\n%d\nro=true\n%d", &first, &second); err == nil && torn == nil {
			if seen[first] = true; first != second && first != second+1 {
				t.Errorf("%s has received %d lines of the first volume with %d of the second", scribeAway, first, second)
			}
		}
		if len(seen) < 8 {
			return fmt.Sprintf("%d were; %q, %v", len(seen), out, err), nil
		}
		return "", nil
	})
	if err != nil {
		t.Fatal(err)
	}
	f.order(t, "failover", s.application(), "--to", scribeAway)
	run, _ := s.acceptLoss()
	f.comesTo(t, run, v1alpha1.RunCompleted)
	s.await(t, scribeAway, 50)
	s.end()
	first, second := s.lines(scribeAway, 0), s.lines(scribeAway, 1)
	_, double, late := judge(s.accepted[scribeHome], s.accepted[scribeAway], second)
	if apart := len(first) - len(second); apart < 0 || apart > 2 || double+late != 0 {
		t.Errorf("the volumes have %d and %d lines; %d are double, and %d were acknowledged by the old primary beside the new", len(first), len(second), double, late)
	}
	d := s.awaitDataset("the old copy is judged", func(d *v1alpha1.Dataset) bool {
		return !stateIs(d, scribeHome, v1alpha1.StateDiverged, v1alpha1.StateStreaming)
	})
	if d.Status.FenceProof != v1alpha1.FenceAcknowledged {
		t.Errorf("the proof is %q", d.Status.FenceProof)
	}
	if stateIs(d, scribeHome, v1alpha1.StateDiverged) { // the promotion came before the last writes did
		s.approveDiscard(d, scribeHome)
	} else if lost, _, _ := judge(s.accepted[scribeHome], nil, second); lost != 0 {
		t.Errorf("%d lines were dropped without a word", lost)
	}
	s.inStep(scribeAway)
}

const scribeSnapshot = `
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: %s}
spec: {source: {persistentVolumeClaimName: data}}
`

// S53: both centers take a snapshot every second through a planned move. Each becomes ready and is
// a beginning of the file as it ends, with every line that its own center had acknowledged.
func TestS53SnapshotsWhileThePrimaryMoves(t *testing.T) {
	f := fleet(t)
	s := deployScribe(t, f, "", "data")
	type taken struct {
		name, center string
		before       []written
	}
	var all []taken
	take := func(ctx context.Context) (string, error) {
		for _, c := range []string{scribeHome, scribeAway} {
			one := taken{fmt.Sprintf("number-%d", len(all)), c, s.acknowledged(c)}
			if _, err := f.Kubectl(t.Context(), strings.NewReader(fmt.Sprintf(scribeSnapshot, one.name)), "--context",
				"direct-"+c, "-n", s.namespace, "create", "-f", "-"); err != nil {
				t.Error(err)
			}
			all = append(all, one)
		}
		return "the move goes on", ctx.Err()
	}
	moving, moved := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- f.awaitEvery(moving, time.Second, 5*time.Minute, "the move has ended", take) }()
	func() {
		defer func() { moved(); <-ended }()
		s.switchover(scribeAway)
	}()
	for _, c := range []string{scribeHome, scribeAway} {
		s.kubectl("direct-"+c, "", "wait", "volumesnapshots", "--all", "--for=jsonpath={.status.readyToUse}=true", "--timeout=1m")
	}
	final := s.lines(scribeAway, 0)
	for _, one := range all {
		uid := s.kubectl("direct-"+one.center, "", "get", "volumesnapshot/"+one.name, "-o", "jsonpath={.metadata.uid}")
		// A secondary's first snapshot may be from before the first line.
		lines := strings.Fields(must(t)(s.inPool(t.Context(), one.center, "find snapshots/snapshot-"+uid+" -name lines -exec cat {} +")))
		if lost, _, _ := judge(one.before, nil, lines); lost != 0 || len(lines) > len(final) || !slices.Equal(lines, final[:len(lines)]) {
			t.Errorf("snapshot %s of %s has %d lines, lacks %d that were acknowledged there, or is no beginning of the %d lines",
				one.name, one.center, len(lines), lost, len(final))
		}
	}
	t.Logf("%d snapshots", len(all))
}
