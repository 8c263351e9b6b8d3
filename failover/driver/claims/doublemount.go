package claims

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/traits"
)

// annotationMountedTwice names the node of a standby's cluster that had a claim's volume mounted. Only an operator removes it.
const annotationMountedTwice = "tripod.dev/mounted-twice"

// RecordDoubleMount annotates each claim whose volume a node has attached or mounted. It is for a standby on shared storage
// whose mounts cannot be left from a time as the primary, so they have overlapped with the primary's. Call it before Detach.
func (s Set) RecordDoubleMount(ctx context.Context) error {
	for _, name := range s.Names {
		claim := s
		claim.Names = []string{name}
		volumes, err := claim.boundVolumes(ctx)
		var node string
		if len(volumes) > 0 {
			node, err = s.usingNode(ctx, volumes)
		}
		if node != "" {
			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, annotationMountedTwice, node)
			_, err = s.cluster.Core.PersistentVolumeClaims(s.namespace).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{})
		}
		if err != nil {
			return fmt.Errorf("cannot check whether both clusters have mounted PersistentVolumeClaim %s: %w", name, err)
		}
	}
	return nil
}

// checkDoubleMount fails until an operator has removed the annotations of RecordDoubleMount. It is advisory, because both
// clusters use the same data, so a failover makes nothing worse.
func (s Set) checkDoubleMount(ctx context.Context) driver.Check {
	check := driver.Check{Name: traits.DoubleMountCheck, Advisory: true}
	list, err := s.cluster.Core.PersistentVolumeClaims(s.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		check.Problem = fmt.Sprintf("cannot list the PersistentVolumeClaims: %v", err)
		return check
	}
	for _, claim := range list.Items {
		if node := claim.Annotations[annotationMountedTwice]; node != "" && slices.Contains(s.Names, claim.Name) {
			check.Problem = fmt.Sprintf("the volume of PersistentVolumeClaim %[2]s may be corrupt, because node %[3]s used it "+
				"while the other cluster was the primary. Check its file system and data, and then run in this cluster: kubectl -n %[1]s annotate pvc %[2]s %[4]s-",
				s.namespace, claim.Name, node, annotationMountedTwice)
		}
	}
	return check
}
