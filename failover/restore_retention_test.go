package failover

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestARunRestoresABackupThatIsRetainedAfterItsExpiry(t *testing.T) {
	w := shelvedWorld(t)
	for i := range w.s.Policies[0].Status.Backups {
		w.s.Policies[0].Status.Backups[i].ExpiresAt = metav1.NewTime(w.s.Now.Add(-time.Minute))
	}
	w.answer = func(Command) (Result, bool) { return Result{Outcome: Done}, true }
	w.orderRestore("far", "south-1")
	w.turns(6)
	w.wantRun(v1alpha1.RunAwaitingApproval, "backup far")
	w.approve("bob", w.run().Status.Loss.Seconds)
	w.turns(15)
	if got := w.restores(); !slices.Equal(got, []string{"far in south-1"}) {
		t.Errorf("the run restores %v", got)
	}
}
