package webapp

import (
	"context"
	"fmt"
	"regexp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// CheckCleanedUp returns an error if a cluster still has one of the agent's temporary changes in the namespace.
func (a *App) CheckCleanedUp(ctx context.Context, cluster string) error {
	for _, leftover := range []struct{ apiVersion, kind, pattern string }{
		{"apps/v1", a.Kind, `"paused":true|"Recreate"|"OnDelete"`},
		{"v1", "Service", `tripod\.dev/(serving|pod-update|idle)|pool\.tripod\.dev/`},
		{"v1", "Pod", `pool\.tripod\.dev/|pod-deletion-cost|tripod\.dev/idle`},
		{"v1", "ConfigMap", `"name":"` + a.Name + `-`},
		{"gateway.networking.k8s.io/v1", "HTTPRoute", `(?i)/tripod/pool/|x-beta`},
	} {
		if leftover.kind == "HTTPRoute" && a.RouteMode == "" {
			continue
		}
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": leftover.apiVersion, "kind": leftover.kind + "List"}}
		if err := a.Env.Direct[cluster].List(ctx, list, client.InNamespace(a.Namespace)); err != nil {
			return err
		}
		for _, object := range list.Items {
			object.SetManagedFields(nil)
			text, err := object.MarshalJSON()
			if err != nil {
				return err
			}
			if found := regexp.MustCompile(leftover.pattern).Find(text); found != nil && object.GetDeletionTimestamp() == nil {
				return fmt.Errorf("%s %s/%s in %s still contains %s", leftover.kind, a.Namespace, object.GetName(), cluster, found)
			}
		}
	}
	return nil
}
