package verification

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// rig has a dataset with the tables a and b. Reading b takes a minute, including the pause.
type rig struct {
	t   *testing.T
	hub client.Client
	// differs changes table a on the replica, and unreachable cuts the replica off.
	differs, unreachable atomic.Bool
	// hangs leaves requests that release a snapshot unanswered.
	hangs atomic.Bool
	stop  func()
}

func newRig(t *testing.T, policy *v1alpha1.VerificationPolicy) *rig {
	scheme, kinds := runtime.NewScheme(), runtime.NewSchemeBuilder(v1alpha1.AddToScheme, corev1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db", UID: "uid", CreationTimestamp: metav1.Now()},
		Spec:   v1alpha1.DatasetSpec{Driver: "mariadb", Verification: policy, Members: []v1alpha1.DatasetMember{{Cluster: "north-1"}, {Cluster: "north-2"}}},
		Status: v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: "north-1", Epoch: 1}}
	r := &rig{t: t, hub: fake.NewClientBuilder().WithScheme(scheme).WithObjects(d).WithStatusSubresource(d).Build()}
	r.lead()
	t.Cleanup(func() { r.stop() })
	return r
}

// lead starts a leadership term.
func (r *rig) lead() {
	ctx, cancel := context.WithCancel(context.Background())
	one := func() uint64 { return 1 }
	c := newController(Config{Hub: r.hub, Direct: r.direct, Incarnation: one, Term: one, Log: slog.New(slog.DiscardHandler)})
	c.jobs.Go(func() {
		for tick := time.Tick(pollInterval); ; {
			select {
			case now := <-tick:
				c.reconcile(ctx, []any{r.dataset()}, now)
			case <-ctx.Done():
				return
			}
		}
	})
	r.stop = func() { cancel(); c.jobs.Wait() }
}

func (r *rig) direct(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error) {
	if cluster == "north-2" && r.unreachable.Load() {
		return &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_UNREACHABLE, Message: "no agent"}, nil
	}
	if d.GetVerify().GetStep() == agentv1.VerifyStep_VERIFY_STEP_CLOSE && r.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	chunk := &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_READ, Rows: 1, Last: true, LastKey: "id = 7"}
	if table := d.GetVerify().GetTable().GetName(); table == "a" && cluster == "north-2" && r.differs.Load() {
		chunk.Checksum = 1
	} else if table == "b" {
		select {
		case <-time.After(30 * time.Second):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_DONE, Verify: &agentv1.VerifyResponse{
		CopyId: "copy", Databases: []string{"db"}, Tables: []*agentv1.VerifyTable{{Name: "a"}, {Name: "b"}}, Chunk: chunk}}, nil
}

func (r *rig) dataset() *v1alpha1.Dataset {
	d := &v1alpha1.Dataset{}
	if err := r.hub.Get(context.Background(), client.ObjectKey{Namespace: "pay", Name: "db"}, d); err != nil {
		r.t.Error(err)
	}
	return d
}

func (r *rig) request(value string) {
	d := r.dataset()
	patch := client.MergeFrom(d.DeepCopy())
	d.Annotations = map[string]string{v1alpha1.AnnotationVerify: value}
	if err := r.hub.Patch(r.t.Context(), d, patch); err != nil {
		r.t.Fatal(err)
	}
}

// after lets time pass, and checks the phase and the replica's result.
func (r *rig) after(d time.Duration, want string) *v1alpha1.VerificationStatus {
	r.t.Helper()
	<-time.After(d)
	synctest.Wait()
	status, got := r.dataset().Status.Verification, ""
	if status != nil {
		got = string(status.Phase)
	}
	if result := status.Replica("north-2"); result != nil {
		got += " " + string(result.Result) + ": " + result.Summary()
	}
	if !strings.HasPrefix(got, want) || want == "" && got != "" {
		r.t.Fatalf("the status is %q, want %q", got, want)
	}
	return status
}

func TestADifferenceIsRecordedAtOnceAndOnlyAnEqualResultClearsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.after(time.Hour, "")
		r.differs.Store(true)
		r.request("1")
		r.after(10*time.Second, "Running Different: table db.a, id = 7")
		r.after(2*time.Minute, "Completed Different")
		var events corev1.EventList
		if err := r.hub.List(t.Context(), &events); err != nil || len(events.Items) != 1 || events.Items[0].Reason != "VerificationDifferent" {
			t.Errorf("the events are %+v (%v)", events.Items, err)
		}
		r.differs.Store(false)
		r.unreachable.Store(true)
		r.request("2")
		r.after(2*time.Minute, "Completed Different: table db.a, id = 7")
		r.unreachable.Store(false)
		r.request("3")
		r.after(2*time.Minute, "Completed Equal: 2 rows in 2 tables")
	})
}

func TestANewLeaderRestartsAnInterruptedVerification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.request("1")
		r.after(10*time.Second, "Running")
		r.hangs.Store(true)
		began := time.Now()
		if r.stop(); time.Since(began) > 0 {
			t.Errorf("the end of the term waited %v for an agent", time.Since(began))
		}
		r.hangs.Store(false)
		r.after(time.Hour, "Running")
		r.lead()
		r.after(2*time.Minute, "Completed Equal")
	})
}

func TestAVerificationCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.request("1")
		r.after(10*time.Second, "Running")
		r.request(v1alpha1.VerifyCancelPrefix + "2")
		if status := r.after(5*time.Second, "Completed Incomplete: cannot compare table db.b: "+
			"the comparison of the replica with the primary was cancelled. To repeat it, "+
			"run `tripodctl verify`"); status.Request != "cancel/2" {
			t.Errorf("the accepted request is %q", status.Request)
		}
		r.after(time.Hour, "Completed Incomplete")
	})
}

func TestAScheduleRunsOncePerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock starts at midnight
		r := newRig(t, &v1alpha1.VerificationPolicy{Schedule: "0 * * * *"})
		r.after(59*time.Minute, "")
		first := r.after(5*time.Minute, "Completed Equal").StartedAt
		if again := r.after(50*time.Minute, "Completed Equal").StartedAt; !again.Equal(&first) {
			t.Errorf("it started at %v and again at %v", first, again)
		}
		r.differs.Store(true)
		r.after(10*time.Minute, "Completed Different")
	})
}

func TestAnInvalidScheduleIsRejected(t *testing.T) {
	for schedule, valid := range map[string]bool{"": true, "@weekly": true, "0 3 * * sun": true, "nightly": false,
		"@every 1s": false, "TZ=": false, "0 0 30 2 *": false} {
		d := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Verification: &v1alpha1.VerificationPolicy{Schedule: schedule}}}
		if problems := Validate(d); (len(problems) == 0) != valid {
			t.Errorf("%q: %v", schedule, problems)
		}
		if d.Spec.Driver = "velero"; len(Validate(d)) == 0 {
			t.Errorf("%q is accepted for a driver that cannot verify", schedule)
		}
	}
}
