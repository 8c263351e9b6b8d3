package upgrade

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// usage lists the objects that use each feature, by the feature's name in docs/upgrade.md.
type usage map[string][]string

func readUsage(ctx context.Context, hub client.Reader) (usage, error) {
	uses := usage{}
	for kind, list := range map[string]client.ObjectList{
		"Application": &v1alpha1.ApplicationList{}, "BackupPolicy": &v1alpha1.BackupPolicyList{}, "Dataset": &v1alpha1.DatasetList{},
		"GlobalService": &v1alpha1.GlobalServiceList{}, "KeySpace": &v1alpha1.KeySpaceList{}, "Placement": &v1alpha1.PlacementList{},
		"RecoveryPlan": &v1alpha1.RecoveryPlanList{},
	} {
		// An older hub lacks some kinds.
		if err := hub.List(ctx, list); client.IgnoreNotFound(err) != nil && !meta.IsNoMatchError(err) {
			return nil, fmt.Errorf("cannot list the kind %s in all namespaces: %w. Use an administrator's kubeconfig", kind, err)
		}
		_ = meta.EachListItem(list, func(item runtime.Object) error { // It fails only for an object that is no list.
			object := item.(client.Object)
			name := object.GetName()
			if object.GetNamespace() != "" {
				name = object.GetNamespace() + "/" + name
			}
			for _, feature := range featuresOf(object) {
				uses[feature] = append(uses[feature], kind+" "+name)
			}
			return nil
		})
	}
	return uses, nil
}

func featuresOf(object client.Object) []string {
	when := func(used bool, feature string) []string {
		if used {
			return []string{feature}
		}
		return nil
	}
	switch o := object.(type) {
	case *v1alpha1.Application:
		return when(o.Spec.Standby != nil, "standby")
	case *v1alpha1.BackupPolicy:
		return when(o.Spec.Continuous == nil, "velero")
	case *v1alpha1.Dataset:
		return append(when(o.Spec.Driver == "csi-addons" || o.Spec.Driver == "hook", "volumes"), o.Spec.Driver)
	case *v1alpha1.GlobalService:
		return when(o.ClusterDriver() == v1alpha1.TrafficGateway, "gateway-api")
	case *v1alpha1.KeySpace:
		return []string{"cells"}
	case *v1alpha1.Placement:
		return append(when(o.Spec.Release != nil, "staged"), "placements")
	case *v1alpha1.RecoveryPlan:
		return []string{"plans"}
	}
	return nil
}
