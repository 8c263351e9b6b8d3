package plan

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

// merge takes the union of the ports, and everything else from the first export. The result has one
// IP family: that of the existing Service if possible, so that the ClusterSetIP stays the same.
func merge(exports []Export, existing *corev1.Service) mcsv1.ServiceImportSpec {
	spec := *exports[0].Spec.DeepCopy()
	family := spec.IPFamilies[0]
	if existing != nil && len(existing.Spec.IPFamilies) > 0 && slices.Contains(spec.IPFamilies, existing.Spec.IPFamilies[0]) {
		family = existing.Spec.IPFamilies[0]
	}
	spec.IPs, spec.IPFamilies, spec.Ports = nil, []corev1.IPFamily{family}, []mcsv1.ServicePort{}
	for _, e := range exports {
		for _, port := range e.Spec.Ports {
			if !slices.ContainsFunc(spec.Ports, func(taken mcsv1.ServicePort) bool { return collide(taken, port) }) {
				spec.Ports = append(spec.Ports, port)
			}
		}
	}
	return spec
}

// collide is true if one Service cannot have both ports. An unnamed port must be the only one.
func collide(a, b mcsv1.ServicePort) bool {
	return a.Name == b.Name || a.Name == "" || b.Name == "" || a.Port == b.Port && a.Protocol == b.Protocol
}

// sharedProperties must be equal in all exports of a Service.
var sharedProperties = []struct {
	reason mcsv1.ServiceExportConditionReason
	field  string
	of     func(Export) any
}{
	{mcsv1.ServiceExportReasonTypeConflict, "clusterIP (headless or not)", func(e Export) any { return e.Spec.Type }},
	{mcsv1.ServiceExportReasonPortConflict, "ports", func(e Export) any { return e.Spec.Ports }},
	{mcsv1.ServiceExportReasonSessionAffinityConflict, "sessionAffinity", func(e Export) any { return e.Spec.SessionAffinity }},
	{mcsv1.ServiceExportReasonSessionAffinityConfigConflict, "sessionAffinityConfig", func(e Export) any { return e.Spec.SessionAffinityConfig }},
	{mcsv1.ServiceExportReasonInternalTrafficPolicyConflict, "internalTrafficPolicy", func(e Export) any { return e.Spec.InternalTrafficPolicy }},
	{mcsv1.ServiceExportReasonTrafficDistributionConflict, "trafficDistribution", func(e Export) any { return e.Spec.TrafficDistribution }},
	{mcsv1.ServiceExportReasonIPFamilyConflict, "ipFamilies", func(e Export) any { return e.Spec.IPFamilies }},
	{mcsv1.ServiceExportReasonLabelsConflict, "exportedLabels", func(e Export) any { return e.Labels }},
	{mcsv1.ServiceExportReasonAnnotationsConflict, "exportedAnnotations", func(e Export) any { return e.Annotations }},
}

func conflicts(exports []Export) metav1.Condition {
	var reasons, differences []string
	for _, property := range sharedProperties {
		differs := func(e Export) bool { return !equality.Semantic.DeepEqual(property.of(e), property.of(exports[0])) }
		if i := slices.IndexFunc(exports, differs); i >= 0 {
			reasons = append(reasons, string(property.reason))
			differences = append(differences, fmt.Sprintf("cluster %s differs in %s", exports[i].Cluster, property.field))
		}
	}
	if len(reasons) == 0 {
		return condition(mcsv1.ServiceExportConditionConflict, false, mcsv1.ServiceExportReasonNoConflicts, "all clusters export this Service with "+
			"matching settings")
	}
	return condition(mcsv1.ServiceExportConditionConflict, true, strings.Join(reasons, ","),
		fmt.Sprintf("the clusters export this Service with different settings. The oldest export, in cluster %s, takes precedence; %s",
			exports[0].Cluster, strings.Join(differences, "; ")))
}
