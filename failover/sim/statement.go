package sim

import (
	"math"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/region"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// declareNorthLost models tripodctl region declare-lost and confirm-lost, with a true statement.
func (o *operator) declareNorthLost(survivor *member) {
	w, s := o.w, survivor.snapshot()
	stoppedAt := epochZero.Add(w.disaster.struck)
	loss := &v1alpha1.RegionLoss{Region: regions[0], StoppedClusters: places[:2], DeclaredBy: "bob",
		DeclaredAt: metav1.NewMicroTime(s.Now), StoppedAt: metav1.NewMicroTime(stoppedAt),
		Datasets: region.Losses(s, region.Outage{Region: regions[0], StoppedAt: stoppedAt, CurrentAt: stoppedAt, HeartbeatDelay: w.lease.Tick})}
	w.trace("the operators declare the north lost: %+v", loss.Datasets)
	w.recoverHub(survivor)
	o.signed = loss
}

// carryOutStatement is what the recovered member does when it leads.
func (o *operator) carryOutStatement() {
	w, north := o.w, v1alpha1.Place{Region: regions[0]}
	w.disaster.statement, w.result.RegionDeclared, o.signed = o.signed, true, nil
	clear(w.lanes[0].check.synchronous)
	w.create("region-loss", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionEvacuate, From: north, To: north, Requester: "bob", RegionLoss: w.disaster.statement})
	for _, signer := range []string{"bob", "alice"} {
		w.say("region-loss", v1alpha1.StepConfirmLoss, v1alpha1.DecisionApprove, signer, nil)
	}
}

// attests is true if a statement says that a cluster has stopped.
func (d *disaster) attests(cluster string) bool {
	return d.statement != nil && slices.Contains(d.statement.StoppedClusters, cluster)
}

// statedLoss returns the data loss that a statement accepts, and false if there is none.
func (d *disaster) statedLoss() (time.Duration, bool) {
	switch {
	case d.statement == nil, d.statement.Datasets[0].Target == "":
		return 0, false
	case d.statement.Datasets[0].Seconds == nil:
		return math.MaxInt64, true
	}
	return time.Duration(*d.statement.Datasets[0].Seconds) * time.Second, true
}
