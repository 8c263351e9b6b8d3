package csiaddons

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/failover/driver"
)

const (
	// defaultInterval is how often the controller refreshes lastSyncTime if the class has no schedule.
	defaultInterval = time.Hour
	// A healthy mirror's lastSyncTime can be two intervals old, because the storage and the controller each work at
	// that interval. staleMargin covers clock skew and the rounding to seconds.
	staleIntervals = 3
	staleMargin    = 5 * time.Second
)

// schedule returns how often the storage replicates, and whether a forced promotion may undo the last completed transfer, as
// Ceph's does. For a class that cannot be read, it returns the answer that allows the larger data loss, and no provisioner.
func (v volumes) schedule(ctx context.Context) (interval time.Duration, rollsBack bool, provisioner string) {
	classes := v.cluster.Objects.Resource(replicationGroup.WithResource("volumereplicationclasses"))
	class, err := classes.Get(ctx, v.Parameters[replicationClass], metav1.GetOptions{})
	if err != nil {
		return defaultInterval, true, ""
	}
	text, _, _ := unstructured.NestedString(class.Object, "spec", "parameters", "schedulingInterval")
	provisioner, _, _ = unstructured.NestedString(class.Object, "spec", "provisioner")
	return parseInterval(text), strings.HasSuffix(provisioner, "rbd.csi.ceph.com"), provisioner
}

// allowForRollback corrects a primary's observation for a storage whose forced promotion may undo the last completed transfer.
func (r *replication) allowForRollback(o *driver.Observation, interval time.Duration) {
	for peer := range o.Behind {
		o.Behind[peer] += interval + r.Status.LastSyncDuration.Duration
	}
	if len(o.Streaming) > 0 && r.memory.Epoch == 1 && r.lastSync().Sub(r.memory.Promoted) < interval { // undoing the first copy leaves an empty image
		o.Streaming, o.Message = nil, "the standby is incomplete until the storage has replicated a second snapshot"
	}
}

// parseInterval accepts a Go duration, or a number of days as Ceph does.
func parseInterval(text string) time.Duration {
	if days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 12); err == nil && strings.HasSuffix(text, "d") {
		text = fmt.Sprintf("%dh", 24*days)
	}
	if interval, err := time.ParseDuration(text); err == nil && interval > 0 {
		return interval
	}
	return defaultInterval
}

// mirrorProblem explains why a primary's writes do not reach its peer, or is empty.
func (r *replication) mirrorProblem(interval time.Duration, now time.Time) string {
	const remedy = "Check the link between the storage systems, and their mirror daemons"
	last, replicating := r.lastSync(), meta.FindStatusCondition(r.Status.Conditions, "Replicating")
	switch {
	case last.IsZero():
		return "the storage has not reported replicating any data since these volumes became primary; " + r.says()
	case meta.IsStatusConditionTrue(r.Status.Conditions, "Degraded"):
		return fmt.Sprintf("the mirror is degraded; %s. %s", r.says(), remedy)
	case now.Sub(last) > staleIntervals*interval+r.Status.LastSyncDuration.Duration+staleMargin:
		return fmt.Sprintf("the storage last replicated the volumes at %s, but should do so every %v. %s", last.UTC().Format(time.RFC3339), interval, remedy)
	case replicating == nil || replicating.Status == metav1.ConditionTrue:
		return ""
	case replicating.Status == metav1.ConditionUnknown && last.After(replicating.LastTransitionTime.Time):
		return "" // this storage driver replicates, but does not report the condition
	}
	return fmt.Sprintf("%s %s has the condition Replicating=%s (%q). %s", r.Kind, r.Name, replicating.Status, replicating.Message, remedy)
}
