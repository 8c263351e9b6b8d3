package controller

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// reduce applies spec.whileCenterLost to the next decision, and prepares the condition Reduced. It never reduces the
// Placement of a database, whose standbys are needed most when a center is lost.
func (n *namespace) reduce(ctx context.Context, b *placementState) error {
	b.reduction = metav1.Condition{}
	if b.p.Spec.WhileCenterLost != nil {
		var datasets v1alpha1.DatasetList
		if err := n.client.List(ctx, &datasets, client.InNamespace(n.name)); err != nil {
			return fmt.Errorf("cannot check whether placement %s runs a database: %w", b.key(), err)
		}
		b.reduction = b.reducedCondition(datasets.Items, placement.LostCenters(b.p, n.fleet))
	}
	b.next.Shares = placement.WithReduction(b.p, b.next.Shares, b.reduction.Status == metav1.ConditionTrue)
	return nil
}

func (b *placementState) reducedCondition(datasets []v1alpha1.Dataset, lost []string) metav1.Condition {
	for _, d := range datasets {
		if b.runs(&d) {
			return metav1.Condition{Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonRunsDatabase, Message: "spec.whileCenterLost has no effect, " +
				"because the Placement deploys the database of Dataset " + d.Name + ". Move the other workloads to a Placement of their own"}
		}
	}
	if len(lost) == 0 {
		return metav1.Condition{Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonNoCenterLost, Message: "the workloads have all their replicas"}
	}
	return metav1.Condition{Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonCenterLost, Message: fmt.Sprintf(
		"the workloads keep %d%% of their replicas, and Jobs are suspended, until these centers return: %s",
		b.p.Spec.WhileCenterLost.ReplicasPercent, strings.Join(lost, ", "))}
}

func (sw *statusWriter) describeReduction(b *placementState, p *v1alpha1.Placement) {
	if c := b.reduction; c.Reason != "" {
		sw.set(p, v1alpha1.ConditionReduced, c.Status, c.Reason, c.Message)
	} else {
		sw.unset(p, v1alpha1.ConditionReduced)
	}
}
