package apps

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func withProblems(name string, problems ...v1alpha1.HealthProblem) v1alpha1.Application {
	return v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name},
		Status: v1alpha1.ApplicationStatus{Health: &v1alpha1.ApplicationHealth{State: problems[0].State, Problems: problems}}}
}

func notesOf(all bool, apps ...v1alpha1.Application) []string {
	var out strings.Builder
	printNotes(&out, apps, all)
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
}

var (
	primaryLost = v1alpha1.HealthProblem{State: v1alpha1.HealthUnavailable, Reason: "PrimaryLost", Kind: "Dataset", Name: "db", Message: "CAUSE"}
	probeFailed = v1alpha1.HealthProblem{State: v1alpha1.HealthUnavailable, Reason: "ProbeFailed", Kind: "Application", Message: "PROBE"}
	runWaits    = v1alpha1.HealthProblem{State: v1alpha1.HealthDegraded, Reason: "RunWaits", Kind: "RecoveryRun", Name: "r1", Message: "WAITS"}
	unprotected = v1alpha1.HealthProblem{State: v1alpha1.HealthDegraded, Reason: "NotProtected", Kind: "Application", Message: "STANDBY"}
)

func TestAnOutageLeadsWithItsCauseAndTheNextStep(t *testing.T) {
	apps := []v1alpha1.Application{withProblems("a", unprotected), withProblems("b", primaryLost, probeFailed, runWaits)}
	want := []string{
		"application pay/b is Unavailable: CAUSE",
		"  next: tripodctl run r1   # the run waits for an operator",
		"application pay/a is Degraded: STANDBY",
		"consequences and other findings that are not shown: 2. Add --all to list them",
	}
	if diff := cmp.Diff(want, notesOf(false, apps...)); diff != "" {
		t.Error(diff)
	}
	want = []string{want[0], want[1], "application pay/b is Unavailable: PROBE", "application pay/b is Degraded: WAITS", want[2]}
	if diff := cmp.Diff(want, notesOf(true, apps...)); diff != "" {
		t.Error(diff)
	}
}

func TestALostCenterDoesNotHideAnotherCause(t *testing.T) {
	var apps []v1alpha1.Application
	for i := range 500 {
		apps = append(apps, withProblems(fmt.Sprint("down", i), primaryLost), withProblems(fmt.Sprint("up", i), unprotected))
	}
	lines := notesOf(false, append(apps, withProblems("web", probeFailed))...)
	if len(lines) != 2*(maxAlike+1)+1 || !strings.HasSuffix(lines[2*maxAlike], "PROBE") {
		t.Errorf("the notes are %q", lines)
	}
}
