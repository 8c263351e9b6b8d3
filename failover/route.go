package failover

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Route returns a name with the status that leads where it should, or nil where it does.
// ActiveOnly leads to the primary of the application's
// datasets, and stays as it is while that changes; without datasets, to the
// first endpoint whose cluster is not lost, and it stays there until that one
// is. AllHealthy leads to every cluster that is not lost; when none is left the
// last answer stands (an empty answer helps nobody).
//
// A cluster under maintenance is left while another one can answer.
//
// Drained and silent endpoints are left out only after the clusters have been chosen, so that
// neither leads a name to a standby.
func Route(s *Snapshot, det Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	st := g.Status
	active, epoch, decided := destination(s, det, datasets, g)
	endpoints := g.EndpointsIn(active)
	if !decided {
		if st.Epoch > 0 || len(strangers(det, g)) < len(g.Spec.Endpoints) {
			return nil
		}
		// The status tells what drivers make of a route that was never decided.
		if g.Spec.Mode == v1alpha1.AllHealthy {
			endpoints = g.Spec.Endpoints
		}
	}
	var answers []string
	for _, e := range g.Preferred(endpoints) {
		answers = append(answers, e.Address)
	}
	ready := answering(det, g, decided, answers)
	ready.Type, ready.ObservedGeneration, ready.LastTransitionTime = v1alpha1.ConditionReady, g.Generation, metav1.NewTime(s.Now)
	same := slices.Equal(st.Active, active) && slices.Equal(st.Answers, answers) && (st.Epoch > 0 || !decided)
	told := meta.FindStatusCondition(st.Conditions, ready.Type)
	if same && st.ObservedGeneration == g.Generation && told != nil && told.Status == ready.Status && told.Message == ready.Message {
		return nil
	}
	next := g.DeepCopy()
	next.Status.Active, next.Status.Answers = slices.Clone(active), answers
	if !same && decided {
		next.Status.Epoch = max(g.Status.Epoch+1, epoch)
	}
	next.Status.ObservedGeneration = g.Generation
	meta.SetStatusCondition(&next.Status.Conditions, ready)
	return next
}

// answering is the condition Ready of a name with these answers.
func answering(det Detection, g *v1alpha1.GlobalService, decided bool, answers []string) metav1.Condition {
	unknown := ""
	if clusters := strangers(det, g); len(clusters) > 0 {
		unknown = fmt.Sprintf("spec.endpoints names %s, which has not joined the fleet: see kubectl get clusters", clusters[0])
	}
	switched := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionSwitched)
	switch {
	case !decided:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: "UnknownCluster", Message: unknown}
	case len(answers) == 0:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: "NoEndpoint", Message: "the name has no address: add the cluster of status.active to spec.endpoints"}
	case switched != nil && switched.Status == metav1.ConditionFalse:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: switched.Reason, Message: switched.Message}
	case unknown != "":
		return metav1.Condition{Status: metav1.ConditionTrue, Reason: "Routed", Message: "the name leads to status.answers; " + unknown}
	}
	return metav1.Condition{Status: metav1.ConditionTrue, Reason: "Routed", Message: "the name leads to status.answers"}
}

// strangers has the cluster of each endpoint that is outside of the fleet.
func strangers(det Detection, g *v1alpha1.GlobalService) (clusters []string) {
	for _, e := range g.Spec.Endpoints {
		if det.Classes[e.Cluster] == "" {
			clusters = append(clusters, e.Cluster)
		}
	}
	return clusters
}

func destination(s *Snapshot, det Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) (active []string, epoch int64, decided bool) {
	if g.Spec.Mode == v1alpha1.AllHealthy {
		for _, e := range g.Spec.Endpoints {
			if det.Classes[e.Cluster] != Lost && det.Classes[e.Cluster] != "" && !slices.Contains(active, e.Cluster) {
				active = append(active, e.Cluster)
			}
		}
		if rest := slices.DeleteFunc(slices.Clone(active), s.drainsNames); len(rest) > 0 {
			active = rest
		}
		return active, 1, len(active) > 0
	}
	if len(datasets) == 0 {
		return stateless(s, det, g)
	}
	for _, d := range datasets {
		if d.Status.Phase != v1alpha1.DatasetSteady {
			return nil, 0, false
		}
		epoch = max(epoch, d.Status.Epoch)
		if !slices.Contains(active, d.Status.Primary) {
			active = append(active, d.Status.Primary)
		}
	}
	return active, epoch, true
}

// stateless keeps the route of an application without datasets until its
// cluster is lost, and moves it only when the engine may act; to a cluster that
// a person holds only when there is no other.
func stateless(s *Snapshot, det Detection, g *v1alpha1.GlobalService) ([]string, int64, bool) {
	if origin := s.restoredOrigin(g); det.Classes[origin] == Healthy {
		return []string{origin}, 1, true
	}
	stays := len(g.Status.Active) > 0 && (det.Classes[g.Status.Active[0]] != Lost || !det.Automatic())
	if stays && !s.drainsNames(g.Status.Active[0]) {
		return g.Status.Active, g.Status.Epoch, true
	}
	best := bestEndpoint(s, det, g)
	if stays && (best == "" || s.underMaintenance(best)) {
		return g.Status.Active, g.Status.Epoch, true
	}
	if best == "" {
		return nil, 0, false
	}
	return []string{best}, 1, true
}

// bestEndpoint is the first healthy cluster of a name, or empty. A held cluster comes after
// the others, and one under maintenance comes last.
func bestEndpoint(s *Snapshot, det Detection, g *v1alpha1.GlobalService) string {
	var healthy []Cluster
	for _, e := range g.Spec.Endpoints {
		if c, _ := s.Fleet.Cluster(e.Cluster); det.Classes[e.Cluster] == Healthy {
			healthy = append(healthy, c)
		}
	}
	if len(healthy) == 0 {
		return ""
	}
	return slices.MinFunc(healthy, func(a, b Cluster) int {
		return cmp.Or(first(!a.Maintenance, !b.Maintenance), first(a.Hold == "", b.Hold == ""))
	}).Name
}

// settle ends a role change on the dataset: the new primary alone is in the
// sync set of its epoch (docs/decisions/0007). The one that a failover left is
// held from at.
func settle(d *v1alpha1.Dataset, at *metav1.MicroTime) {
	st := &d.Status
	st.Phase = v1alpha1.DatasetSteady
	st.SyncSet, st.Quorum = []string{st.Primary}, nil
	beginSyncTarget(d)
	st.SyncGeneration++
	planned := st.CatchUp != nil
	st.Run, st.RunUID, st.CatchUp, st.UnsettledAfter, st.Lingers = "", "", nil, 0, ""
	if st.PreviousPrimary == "" || st.PreviousPrimary == st.Primary || planned || at == nil {
		return
	}
	ms := memberStatus(d, st.PreviousPrimary)
	if ms == nil {
		st.Members = append(st.Members, v1alpha1.DatasetMemberStatus{Cluster: st.PreviousPrimary})
		ms = &st.Members[len(st.Members)-1]
	}
	ms.HeldSince = at
}
