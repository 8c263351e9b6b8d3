// Package traffic decides where a GlobalService points.
package traffic

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Route returns a copy of a GlobalService with the status that it should have, or nil if it has that
// status.
//
// ActiveOnly points to the primary of the application's datasets, and does not change during a role
// change. Without datasets it points to the first endpoint whose cluster is not lost, and stays there
// until that cluster is lost. AllHealthy points to every cluster that is not lost, and keeps its last
// answer if none is left.
//
// A cluster under maintenance is left out while another one can serve. Drained and silent endpoints are
// removed only after the clusters have been chosen, so that neither sends clients to a standby.
func Route(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	next := decide(s, det, datasets, g)
	next = cmp.Or(Refresh(s, det, datasets, cmp.Or(next, g)), next)
	return cmp.Or(trackFormerSources(s, cmp.Or(next, g), g.Status.Active), next)
}

// Outdated is true if Route would change more than Refresh does.
func Outdated(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) bool {
	return decide(s, det, datasets, g) != nil
}

// decide updates the destination, the DNS answers and the condition Ready.
func decide(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService) *v1alpha1.GlobalService {
	st := g.Status
	active, epoch, decided := destination(s, det, datasets, g)
	var refusal *metav1.Condition
	if g.Spec.ChangeFeed != nil {
		active, refusal = feedSource(s, g)
		epoch, decided = 1, true
	}
	endpoints := g.EndpointsIn(active)
	if !decided {
		if st.Epoch > 0 || len(unknownClusters(det, g)) < len(g.Spec.Endpoints) {
			return nil
		}
		// The status shows what drivers do with a route that was never decided.
		if g.Spec.Mode.ServesEverywhere() {
			endpoints = g.Spec.Endpoints
		}
	}
	var answers []string
	for _, e := range g.Preferred(endpoints) {
		answers = append(answers, e.Address)
	}
	ready := ptr.Deref(refusal, readyCondition(det, g, decided, answers))
	ready.Type, ready.ObservedGeneration, ready.LastTransitionTime = v1alpha1.ConditionReady, g.Generation, metav1.NewTime(s.Now)
	same := slices.Equal(st.Active, active) && slices.Equal(st.Answers, answers) && (st.Epoch > 0 || !decided)
	reported := meta.FindStatusCondition(st.Conditions, ready.Type)
	if same && st.ObservedGeneration == g.Generation && reported != nil && reported.Status == ready.Status && reported.Message == ready.Message {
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

// readyCondition returns the condition Ready of a service with these answers.
func readyCondition(det detection.Detection, g *v1alpha1.GlobalService, decided bool, answers []string) metav1.Condition {
	unknown := ""
	if clusters := unknownClusters(det, g); len(clusters) > 0 {
		unknown = fmt.Sprintf("spec.endpoints lists cluster %s, which has not joined the hub. Check the name with kubectl get clusters", clusters[0])
	}
	switched := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionSwitched)
	switch {
	case !decided:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: "UnknownCluster", Message: unknown}
	case len(answers) == 0:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: "NoEndpoint",
			Message: "the host name resolves to no address, because spec.endpoints has no entry for the cluster that should receive the traffic (status.active). " +
				"Add an endpoint for that cluster"}
	case switched != nil && switched.Status == metav1.ConditionFalse:
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: switched.Reason, Message: switched.Message}
	case unknown != "":
		return metav1.Condition{Status: metav1.ConditionTrue, Reason: "Routed",
			Message: "the host name resolves to the addresses in status.answers. However, " + unknown}
	}
	return metav1.Condition{Status: metav1.ConditionTrue, Reason: "Routed", Message: "the host name resolves to the addresses in status.answers"}
}

// unknownClusters returns the cluster of each endpoint that is not in the fleet.
func unknownClusters(det detection.Detection, g *v1alpha1.GlobalService) (clusters []string) {
	for _, e := range g.Spec.Endpoints {
		if det.Classes[e.Cluster] == "" {
			clusters = append(clusters, e.Cluster)
		}
	}
	return clusters
}

func destination(s *snapshot.Snapshot, det detection.Detection, datasets []*v1alpha1.Dataset,
	g *v1alpha1.GlobalService) (active []string, epoch int64, decided bool) {
	if g.Spec.Mode.ServesEverywhere() {
		for _, e := range g.Spec.Endpoints {
			if det.Classes[e.Cluster] != detection.Lost && det.Classes[e.Cluster] != "" && !slices.Contains(active, e.Cluster) {
				active = append(active, e.Cluster)
			}
		}
		if rest := slices.DeleteFunc(slices.Clone(active), s.DrainsNames); len(rest) > 0 {
			active = rest
		}
		return active, 1, len(active) > 0
	}
	if len(datasets) == 0 {
		return statelessDestination(s, det, g)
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

// statelessDestination keeps the route of an application without datasets until its cluster is lost, and moves it
// only when the engine may act automatically. It chooses a held cluster only if there is no other.
func statelessDestination(s *snapshot.Snapshot, det detection.Detection, g *v1alpha1.GlobalService) ([]string, int64, bool) {
	if origin := s.RestoredOrigin(g); det.Classes[origin] == detection.Healthy {
		return []string{origin}, 1, true
	}
	stays := len(g.Status.Active) > 0 && (det.Classes[g.Status.Active[0]] != detection.Lost || !det.Automatic())
	if stays && !s.DrainsNames(g.Status.Active[0]) {
		return g.Status.Active, g.Status.Epoch, true
	}
	best := bestEndpoint(s, det, g)
	if stays && (best == "" || s.UnderMaintenance(best)) {
		return g.Status.Active, g.Status.Epoch, true
	}
	if best == "" {
		return nil, 0, false
	}
	return []string{best}, 1, true
}

// bestEndpoint returns the first healthy cluster of a service, or is empty. A held cluster comes after the
// others, and one under maintenance comes last.
func bestEndpoint(s *snapshot.Snapshot, det detection.Detection, g *v1alpha1.GlobalService) string {
	var healthy []detection.Cluster
	for _, e := range g.Spec.Endpoints {
		if c, _ := s.Fleet.Cluster(e.Cluster); det.Classes[e.Cluster] == detection.Healthy {
			healthy = append(healthy, c)
		}
	}
	if len(healthy) == 0 {
		return ""
	}
	return slices.MinFunc(healthy, func(a, b detection.Cluster) int {
		return cmp.Or(snapshot.TrueFirst(!a.Maintenance, !b.Maintenance), snapshot.TrueFirst(a.Hold == "", b.Hold == ""))
	}).Name
}
