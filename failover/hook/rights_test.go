package hook

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"
	psa "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// guarded is a runner with the hub's namespace pay, and a cluster that gives Jobs UIDs.
func guarded(lentTo, level string) (*Runner, *member) {
	pay := func(label, value string) *corev1.Namespace {
		return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay", UID: "ours", Labels: map[string]string{label: value}}}
	}
	m := &member{Clientset: fake.NewClientset(pay(v1alpha1.LabelHubNamespace, lentTo))}
	m.PrependReactor("create", "jobs", func(a k8stesting.Action) (bool, runtime.Object, error) {
		a.(k8stesting.CreateAction).GetObject().(*batchv1.Job).UID = uuid.NewUUID()
		return false, nil, nil
	})
	r := m.runner()
	r.cfg.SealKey = []byte("the hub's")
	r.cfg.Namespace = func(context.Context, string) (*corev1.Namespace, error) {
		return pay(psa.EnforceLevelLabel, level), nil
	}
	return r, m
}

func TestACopyOfTheHubsJobAnswersNoStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, m := guarded("ours", "baseline")
		c, jobs := jobbing(v1alpha1.HookTarget, ""), m.BatchV1().Jobs("pay")
		result := make(chan failover.Result, 1)
		go func() { result <- r.Do(t.Context(), c) }()
		synctest.Wait()
		forged, err := jobs.Get(t.Context(), jobOf(c).Name, metav1.GetOptions{})
		if err != nil || *forged.Spec.Suspend {
			t.Fatalf("the hub's Job does not run: %v", err)
		}
		forged.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobComplete, Status: corev1.ConditionTrue}}
		deleted := jobs.Delete(t.Context(), forged.Name, metav1.DeleteOptions{})
		if _, err := jobs.Create(t.Context(), forged, metav1.CreateOptions{}); err != nil || deleted != nil {
			t.Fatal(err, deleted)
		}
		<-time.After(3 * r.cfg.Pace) // of the bubble's clock
		m.ends(t, c, batchv1.JobFailed)
		if got := <-result; got.Outcome != failover.Failed {
			t.Errorf("the step ended with %+v, want the failure of the hub's own Job", got)
		}
	})
}

func TestAJobRunsOnlyWhereItsPlanMay(t *testing.T) {
	for name, test := range map[string]struct {
		lentTo             string
		judged, unselected bool
		says               string
	}{
		"a namespace of the cluster's people":  {"", true, false, "tripod.dev/hub-namespace=ours"},
		"a namespace of an earlier team":       {"earlier", true, false, "re-created after the opt-in"},
		"an application that is not selected":  {"ours", true, true, "does not select application pay/ledger"},
		"an opted-in namespace":                {"ours", true, false, "has not finished"},
		"a plan that a released hub has taken": {"", false, true, "has not finished"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := guarded(test.lentTo, "baseline")
			c := jobbing(v1alpha1.HookTarget, "")
			c.Judged, c.Unselected = test.judged, test.unselected
			if got := r.Do(t.Context(), c); !strings.Contains(got.Message, test.says) {
				t.Errorf("%s: %+v, want %q", name, got, test.says)
			}
		})
	}
}

func TestAJobMeetsThePodSecurityOfItsNamespace(t *testing.T) {
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, level := range []psa.Level{psa.LevelBaseline, psa.LevelRestricted} {
		r, m := guarded("ours", string(level))
		job, err := r.ownJob(t.Context(), m, jobOf(jobbing(v1alpha1.HookTarget, "")), true)
		if err != nil {
			t.Fatal(err)
		}
		pod := job.Spec.Template
		if got := policy.AggregateCheckResults(evaluator.EvaluatePod(psa.LevelVersion{Level: level, Version: psa.LatestVersion()},
			&pod.ObjectMeta, &pod.Spec)); !got.Allowed {
			t.Errorf("%s: %s", level, got.ForbiddenDetail())
		}
	}
}

func TestEveryKindOfCallAsksTheDialer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server was called") }))
	defer server.Close()
	r := New(Config{Dialer: net.Dialer{Control: func(string, string, syscall.RawConn) error { return errors.New("not there") }}})
	for _, h := range []v1alpha1.PlanHook{
		{HTTP: &v1alpha1.HTTPHook{URL: server.URL}}, {Message: &v1alpha1.MessageHook{URL: server.URL}},
		{GRPC: &v1alpha1.GRPCHook{Address: server.Listener.Addr().String(), Security: "Plaintext"}},
	} {
		c := called(h)
		c.Judged = true
		if got := r.Do(t.Context(), c); !strings.Contains(got.Message, "not there") {
			t.Errorf("%+v", got)
		}
	}
}

func TestASecretThatAServerRepeatsStaysOutOfTheRun(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.Header.Get("Authorization")+": s3cret is unknown", http.StatusForbidden)
	}))
	defer server.Close()
	r := New(Config{Headers: func(context.Context, string) (map[string]string, error) {
		return map[string]string{"Authorization": "Bearer s3cret"}, nil
	}})
	got := r.Do(t.Context(), called(v1alpha1.PlanHook{HTTP: &v1alpha1.HTTPHook{URL: server.URL, HeaderSecret: "token"}}))
	if !strings.HasSuffix(got.Message, "[secret]: [secret] is unknown") {
		t.Errorf("%+v", got)
	}
}
