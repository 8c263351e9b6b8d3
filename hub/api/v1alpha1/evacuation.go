package v1alpha1

import (
	"fmt"
	"slices"
)

// Evacuates is true if one of the taints has the effect Evacuate.
func Evacuates(taints []ClusterTaint) bool {
	return slices.ContainsFunc(taints, func(t ClusterTaint) bool { return t.Effect == TaintEvacuate })
}

// WhyRequires says why the dataset's replica in a cluster must not be evacuated now, and what
// changes that. It is empty if the replica may be deleted.
func (d *Dataset) WhyRequires(cluster string) string {
	st, name := &d.Status, d.Namespace+"/"+d.Name
	member := d.Member(cluster)
	switch awaited := slices.Contains(slices.Concat(st.SyncSet, st.SyncTarget, st.Quorum.Members()), cluster); {
	case member == nil && !awaited, d.Annotations[AnnotationRetire] == "true":
		return ""
	case st.Run != "":
		return fmt.Sprintf("run %s is moving dataset %s", st.Run, name)
	case st.Primary == cluster:
		return fmt.Sprintf("the cluster runs the primary of dataset %s. Move the primary with `tripodctl switchover %s/APPLICATION`", name, d.Namespace)
	case awaited, d.Spec.Protection != Asynchronous && member.Link != LinkAsynchronous && len(st.SyncSet) == 1:
		return fmt.Sprintf("the cluster runs the synchronous standby of dataset %s, which another replica must replace first. If there is no other replica, "+
			"add one or remove cluster %s from the Dataset's spec.members",
			name, cluster)
	}
	return ""
}
