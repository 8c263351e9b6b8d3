// Package packing decides whether additional pods fit on a cluster's nodes. It does no I/O.
//
// kube-scheduler is greedy and chooses its own order, so it can leave a pod pending although a packing exists. Check
// therefore does not search for one packing. It proves that every sequence of choices succeeds (proof.go), or that none
// does (shortage.go). The filters are those of the scheduler's default profile, without preemption.
package packing

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Cluster is a snapshot of the objects that scheduling depends on.
type Cluster struct {
	Nodes []corev1.Node
	// Pods must not include pods that have finished. Unscheduled pods compete with the additional ones.
	Pods           []corev1.Pod
	Namespaces     []corev1.Namespace
	Quotas         []corev1.ResourceQuota
	Claims         []corev1.PersistentVolumeClaim
	Volumes        []corev1.PersistentVolume
	StorageClasses []storagev1.StorageClass
	CSIDrivers     []storagev1.CSIDriver
	CSINodes       []storagev1.CSINode
	// NewClaims would be created with the additional pods.
	NewClaims []corev1.PersistentVolumeClaim
}

// Replicas is a positive number of identical pods, as the API server would store them.
type Replicas struct {
	Pod   *corev1.Pod
	Count int
}

// Result is the verdict for one Replicas. Reason names no object of another namespace, and is empty if the pods fit.
type Result struct {
	Verdict v1alpha1.CapacityVerdict
	Reason  string
}

// Check returns one result for each element of additional, assuming that all of them arrive. It does not change its arguments.
// The results that remain when ctx ends are Unknown.
func Check(ctx context.Context, cluster *Cluster, additional []Replicas) []Result {
	m := newModel(ctx, cluster, additional)
	m.checkQuotas()
	results := make([]Result, len(additional))
	for i := range results {
		if err := ctx.Err(); err != nil {
			results[i] = Result{v1alpha1.CapacityUnknown, err.Error()}
		} else {
			results[i] = m.verdict(m.groups[i])
		}
	}
	return results
}

func (m *model) verdict(g *group) Result {
	if g.rejection != "" {
		return Result{v1alpha1.CapacityDoesNotFit, g.rejection}
	}
	spreads := m.spreadsOf(g)
	if g.unsupported == "" && m.fitsInEveryOrder(g, spreads) {
		return Result{Verdict: v1alpha1.CapacityFits}
	}
	if reason := m.shortage(g, spreads); reason != "" {
		return Result{v1alpha1.CapacityDoesNotFit, reason}
	}
	return Result{v1alpha1.CapacityUnproven, cmp.Or(g.unsupported,
		"some scheduling orders may leave a pod without a suitable node. Add nodes, or relax the pods' constraints")}
}
