package takeover

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/internal/podconfig"
	"tripod.dev/tripod/internal/sharedconfig"
)

// need is an object of the core group that a pod names.
type need struct{ kind, name string }

// needsOf lists what a pod names, without the Secrets that the takeover brings.
func needsOf(pod *corev1.PodSpec) []need {
	all := []need{{"ServiceAccount", pod.ServiceAccountName}}
	own := *pod
	own.Volumes = slices.DeleteFunc(slices.Clone(pod.Volumes), func(v corev1.Volume) bool {
		return v.Secret != nil && (v.Name == volumeCredentials || v.Name == volumeGuard)
	})
	for _, ref := range podconfig.Of(&own) {
		all = append(all, need{ref.Kind, ref.Name})
	}
	for _, v := range pod.Volumes {
		if v.PersistentVolumeClaim != nil {
			all = append(all, need{"PersistentVolumeClaim", v.PersistentVolumeClaim.ClaimName})
		}
	}
	slices.SortFunc(all, func(a, b need) int { return strings.Compare(a.kind+a.name, b.kind+b.name) })
	return slices.DeleteFunc(slices.Compact(all), func(n need) bool {
		return n.name == "" || n == need{"ServiceAccount", "default"} || n == need{"ConfigMap", "kube-root-ca.crt"}
	})
}

func (t *connections) get(ctx context.Context, cluster string, n need) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": n.kind}}
	return o, t.clusters[cluster].Get(ctx, client.ObjectKey{Namespace: t.Set.Namespace, Name: n.name}, o)
}

// needsSuffix ends the name of the Placement that deploys the copies of what the pod names.
const needsSuffix = sharedconfig.PlacementSuffix

// copyNeeds returns templates of what the pod names and a standby's cluster lacks, and their Placement. A copy from an
// earlier protection may be outdated, so it counts as missing. The originals stay their owners'.
func (t *plan) copyNeeds(ctx context.Context, set *appsv1.StatefulSet) (copies []client.Object, _ error) {
	var selectors []v1alpha1.ResourceSelector
	clusters := sets.New[string]()
	for _, n := range needsOf(&set.Spec.Template.Spec) {
		o, err := t.get(ctx, t.Cluster, n)
		lacking := slices.DeleteFunc(slices.Clone(t.To), func(cluster string) bool {
			there, err := t.get(ctx, cluster, n)
			return err == nil && !t.isEarlierCopy(there) && !t.wasShared(o)
		})
		switch {
		case apierrors.IsNotFound(err) && n == need{"Secret", t.TLSSecret}:
			t.miss("cluster %s has no Secret %s/%s for --tls-secret. Create the Secret, or correct its name", t.Cluster, t.Set.Namespace, n.name)
		case apierrors.IsNotFound(err): // an optional one
		case err != nil:
			return nil, fmt.Errorf("cannot read %s %s in %s: %w", n.kind, n.name, t.Cluster, err)
		case len(lacking) == 0:
		case o.GetLabels()[v1alpha1.LabelManagedBy] != "" && !t.isEarlierCopy(o):
			t.miss("the standbys would lack %s %s, which a Placement deploys to cluster %s. Extend that Placement to the clusters %v",
				n.kind, n.name, t.Cluster, t.To)
		default:
			meta := ownMeta(o)
			o.Object["metadata"] = map[string]any{"namespace": meta.Namespace, "name": meta.Name}
			o.SetLabels(meta.Labels)
			o.SetAnnotations(meta.Annotations)
			delete(o.Object, "secrets") // a service account's tokens
			for _, bound := range []string{"volumeName", "dataSource", "dataSourceRef", "selector"} {
				unstructured.RemoveNestedField(o.Object, "spec", bound)
			}
			copies, selectors = append(copies, o), append(selectors, v1alpha1.ResourceSelector{APIVersion: "v1", Kind: n.kind, Name: n.name})
			clusters.Insert(lacking...)
		}
	}
	if len(copies) == 0 {
		return nil, nil
	}
	return append(copies, t.placement(t.Set.Name+needsSuffix, sets.List(clusters), selectors)), nil
}

// isEarlierCopy is true for an object in a cluster that copyNeeds has copied for this database before.
func (t *plan) isEarlierCopy(o client.Object) bool {
	return CreatedByProtect(o) && o.GetAnnotations()[v1alpha1.AnnotationPlacement] == t.Set.String()+needsSuffix
}

// wasShared is true for a Secret or ConfigMap that an earlier protection has copied. The Placement must list it
// even if every cluster has it, because only the listed objects follow the active cluster.
func (t *plan) wasShared(o *unstructured.Unstructured) bool {
	_, recorded := sharedconfig.RecordOf(o)
	return recorded || sharedconfig.IsPlacedCopy(o) && t.isEarlierCopy(o)
}

// checkCluster names what a cluster lacks for a copy. What the caller may not read is not checked.
func (t *examination) checkCluster(ctx context.Context, cluster string, set *appsv1.StatefulSet) {
	api := t.clusters[cluster]
	t.checkEarlierProtection(ctx, cluster)
	var namespace corev1.Namespace
	if api.Get(ctx, client.ObjectKey{Name: set.Namespace}, &namespace) == nil && namespace.Labels[v1alpha1.LabelHubNamespace] == "" {
		t.note("If you apply the manifests yourself, first allow the hub to manage the namespace: kubectl --context %s label namespace %s %s=true",
			cluster, set.Namespace, v1alpha1.LabelHubNamespace)
	}
	if pod := &set.Spec.Template.Spec; namespace.Labels[podSecurityPrefix+"enforce"] == "restricted" && !guardpod.IsNonRoot(pod, &pod.Containers[0]) {
		t.miss("Tripod's supervisor process (tripod-guard) would run as root, which the Pod Security level of namespace %s in cluster %s forbids. "+
			"Give the database's pod a non-root user and an fsGroup, as docs/non-root.md shows, and omit --run-as-root", set.Namespace, cluster)
	}
	var services corev1.ServiceList
	_ = api.List(ctx, &services)
	for _, s := range services.Items {
		ours := s.Namespace == set.Namespace && s.Name == t.service()
		if !ours && !t.usesLoadBalancer() && slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.NodePort == t.Port }) {
			t.miss("Service %s/%s in cluster %s already has the node port %d. Choose another port for the database with --port",
				s.Namespace, s.Name, cluster, t.Port)
		}
	}
	if cluster == t.Cluster {
		return
	}
	for _, claim := range set.Spec.VolumeClaimTemplates {
		if class := claim.Spec.StorageClassName; class != nil && *class != "" &&
			apierrors.IsNotFound(api.Get(ctx, client.ObjectKey{Name: *class}, &storagev1.StorageClass{})) {
			t.note("Cluster %s has no StorageClass %s. Its replica cannot start until you create the class, or map it in the Cluster's spec.storageClasses.",
				cluster, *class)
		}
	}
}

// address is where the other clusters reach a cluster's replica.
func (t *plan) address(ctx context.Context, cluster string) string {
	if given := t.Addresses[cluster]; given != "" {
		return given
	}
	if t.usesLoadBalancer() {
		address, _ := t.loadBalancerAddress(ctx, cluster) // createLoadBalancers waits for a missing address.
		return address
	}
	address, err := OnlyNodeAddress(ctx, t.clusters[cluster], cluster)
	if err != nil {
		t.miss("%v", err)
	}
	return address
}

// OnlyNodeAddress returns the address of a cluster's only node. It refuses a cluster of several nodes, because the
// replica's address would depend on a node on which the replica may not run. The refusal comes with one node's address.
func OnlyNodeAddress(ctx context.Context, api client.Reader, cluster string) (string, error) {
	var nodes corev1.NodeList
	if err := api.List(ctx, &nodes, client.Limit(2)); err != nil {
		return "", fmt.Errorf("cannot list the nodes of cluster %s: %w. Pass --address %[1]s=IP", cluster, err)
	}
	for _, node := range nodes.Items {
		for _, a := range node.Status.Addresses {
			switch {
			case a.Type != corev1.NodeInternalIP:
			case len(nodes.Items) == 1:
				return a.Address, nil
			default:
				return a.Address, fmt.Errorf("cluster %s has several nodes, and its replica would be unreachable after the loss of node %s. "+
					"Pass --address %[1]s=IP with the address of a load balancer or a virtual IP, or accept the risk with --address %[1]s=%[3]s",
					cluster, node.Name, a.Address)
			}
		}
	}
	return "", fmt.Errorf("no address was found at which other clusters can reach the node ports of cluster %s. Pass --address %[1]s=IP", cluster)
}

// guardImage lies beside the agent's.
func (t *plan) guardImage(ctx context.Context) string {
	var agent appsv1.Deployment
	if t.clusters[t.Cluster].Get(ctx, client.ObjectKey{Namespace: "tripod-system", Name: "tripod-agent"}, &agent) == nil {
		image, _, _ := strings.Cut(agent.Spec.Template.Spec.Containers[0].Image, "@")
		if i := strings.LastIndex(image, "/agent:"); i >= 0 {
			return image[:i] + "/guard:" + image[i+len("/agent:"):]
		}
	}
	t.miss("the image of tripod-guard, which will supervise the database, cannot be derived from the agent's image. Set it with --guard-image")
	return ""
}

// checkStatefulSet reports what keeps the guard from running the StatefulSet's pod.
func (t *examination) checkStatefulSet(set *appsv1.StatefulSet) {
	if set.Spec.Replicas != nil && *set.Spec.Replicas != 1 || set.Spec.Ordinals != nil && set.Spec.Ordinals.Start != 0 {
		t.miss("the StatefulSet must have exactly one pod, %s-0, because Tripod runs one replica in each cluster. Set spec.replicas to 1, "+
			"and leave spec.ordinals unset", set.Name)
	}
	if pod := set.Spec.Template.Spec; pod.HostPID || pod.ShareProcessNamespace != nil && *pod.ShareProcessNamespace {
		t.miss("Tripod's supervisor process (tripod-guard) must be PID 1 of its container. Remove hostPID and shareProcessNamespace from the pod template")
	}
}
