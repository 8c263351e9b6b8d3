package plan

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// ExportStatus updates the ServiceExport's conditions. failure is the error of ExportWrites or of applying them.
func (p *Plan) ExportStatus(failure error, now time.Time) []Write {
	existing := p.local.ServiceExport
	// Two controllers that report on one export would overwrite each other's conditions forever.
	if existing == nil || foreign(p.local.ServiceImport) && len(existing.Status.Conditions) > 0 {
		return nil
	}
	desired := existing.DeepCopy()
	conditions := []metav1.Condition{p.local.validity(), p.exportReadiness(failure)}
	if p.own != nil {
		conditions = append(conditions, conflicts(p.exports))
	} else {
		meta.RemoveStatusCondition(&desired.Status.Conditions, string(mcsv1.ServiceExportConditionConflict))
	}
	return statusWrite(existing, desired, &desired.Status.Conditions, now, conditions...)
}

func (p *Plan) exportReadiness(failure error) metav1.Condition {
	const ready = mcsv1.ServiceExportConditionReady
	switch {
	case p.own == nil:
		return condition(ready, false, mcsv1.ServiceExportReasonFailed, p.local.validity().Message)
	case failure != nil:
		return condition(ready, false, mcsv1.ServiceExportReasonFailed, failure.Error())
	case p.own.Spec.Type == mcsv1.Headless || p.spec.Type == mcsv1.Headless:
		return condition(ready, false, "HeadlessLocalOnly", headlessLocalOnly)
	case len(p.own.Backends) > 0:
		return condition(ready, true, mcsv1.ServiceExportReasonExported, "the Service's endpoints are published to the other clusters")
	case slices.ContainsFunc(p.local.Service.Spec.Ports, func(port corev1.ServicePort) bool {
		return len(p.local.readyPods(Listener{p.own.Spec.IPFamilies[0], port.Protocol, port.Port})) > 0
	}):
		return condition(ready, false, mcsv1.ServiceExportReasonPending, "other clusters cannot reach the Service yet, because it has no load balancer IP, "+
			"and no node port on a ready node")
	}
	return condition(ready, false, "NoReadyEndpoints", "the Service has no ready pod in this cluster, so other clusters send it no traffic")
}

const headlessLocalOnly = "a headless Service resolves only to the pods of the client's own cluster, " +
	"because pod IPs may not be reachable between clusters: export a Service with a cluster IP instead"

// ImportStatus updates the ServiceImport's status. failure is the error of ImportWrites or of applying them.
func (p *Plan) ImportStatus(failure error, now time.Time) []Write {
	existing := p.local.ServiceImport
	if existing == nil || len(p.exports) == 0 {
		return nil
	}
	desired := existing.DeepCopy()
	desired.Status.EndpointSliceObjects, desired.Status.Clusters = mcsv1.EndpointSliceObjectsPresent, nil
	for _, e := range p.exports {
		desired.Status.Clusters = append(desired.Status.Clusters, mcsv1.ClusterStatus{Cluster: e.Cluster})
	}
	return statusWrite(existing, desired, &desired.Status.Conditions, now, p.importReadiness(failure))
}

func (p *Plan) importReadiness(failure error) metav1.Condition {
	const ready = mcsv1.ServiceImportConditionReady
	switch {
	case failure != nil:
		return condition(ready, false, "Failed", failure.Error())
	case p.spec.Type == mcsv1.Headless:
		return condition(ready, false, "HeadlessLocalOnly", headlessLocalOnly)
	case p.clusterSetIP() == "":
		return condition(ready, false, mcsv1.ServiceImportReasonPending, "the imported Service is not reachable yet, "+
			"because this cluster has not allocated its virtual IP (ClusterSetIP)")
	case slices.ContainsFunc(p.spec.Ports, func(port mcsv1.ServicePort) bool { return p.servedLocally(port) || len(p.remoteSlices(port)) > 0 }):
		return condition(ready, true, mcsv1.ServiceImportReasonReady, "the imported Service has endpoints behind its virtual IP (ClusterSetIP)")
	}
	return condition(ready, false, "NoReadyEndpoints", "the imported Service has no endpoints, "+
		"because no reachable cluster exports a ready endpoint. Check the ServiceExports in the clusters that status.clusters lists")
}

func condition[Type, Reason ~string](conditionType Type, holds bool, reason Reason, message string) metav1.Condition {
	c := metav1.Condition{Type: string(conditionType), Status: metav1.ConditionFalse, Reason: string(reason), Message: message}
	if holds {
		c.Status = metav1.ConditionTrue
	}
	return c
}

// statusWrite sets conditions in list, which is a part of desired.
func statusWrite(existing, desired Object, list *[]metav1.Condition, now time.Time, conditions ...metav1.Condition) []Write {
	for _, c := range conditions {
		c.ObservedGeneration, c.LastTransitionTime = existing.GetGeneration(), metav1.NewTime(now)
		meta.SetStatusCondition(list, c)
	}
	if equality.Semantic.DeepEqual(existing, desired) {
		return nil
	}
	return []Write{{Old: existing, New: desired, Status: true}}
}
