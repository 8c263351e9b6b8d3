package archiving

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

const (
	// labelArchiverOf marks the Secret and the NetworkPolicy of an archiver with its Dataset's UID.
	labelArchiverOf = "tripod.dev/archiver-of"
	// annotationConfigured is set on a database's pod, so that the kubelet mounts the archiver's new configuration at once.
	annotationConfigured = "tripod.dev/archiver-configured"

	deliveryTimeout = 10 * time.Second
	// fallbackLogBudget applies until the guard has reported the size of its volume.
	fallbackLogBudget = 1 << 30
)

// delivery is the result of the latest attempt to configure one replica's sidecar.
type delivery struct {
	err error
	// egressRestricted is true if NetworkPolicies restrict the pod's egress, and the policy names no egressCIDRs.
	egressRestricted bool
}

// replicaClient reads and writes the objects of one replica, with the permissions of its cluster's agent.
type replicaClient struct {
	kubernetes.Interface
	dataset              *v1alpha1.Dataset
	cluster, statefulSet string
	// hubNamespace is nil if the hub's cache lacks the Dataset's namespace.
	hubNamespace *corev1.Namespace
	volumeBytes  int64
}

// eachReplica calls do concurrently, so that an unreachable cluster delays no other.
func (c *controller) eachReplica(ctx context.Context, d *v1alpha1.Dataset, do func(context.Context, *replicaClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	failures := make([]error, len(d.Spec.Members))
	var work sync.WaitGroup
	for i, member := range d.Spec.Members {
		work.Go(func() {
			clientset, err := c.Clusters.Clientset(member.Cluster)
			if err == nil {
				observed, _ := c.Observation(types.NamespacedName{Namespace: d.Namespace, Name: d.Name}, member.Cluster)
				err = do(ctx, &replicaClient{Interface: clientset, dataset: d, cluster: member.Cluster, hubNamespace: c.Catalog.Namespace(d.Namespace),
					statefulSet: v1alpha1.StatefulSetOf(d.Name, member.Parameters), volumeBytes: observed.GetArchiver().GetVolumeBytes()})
			}
			if err != nil {
				failures[i] = fmt.Errorf("cluster %s: %w", member.Cluster, err)
			}
		})
	}
	work.Wait()
	return errors.Join(failures...)
}

func (r *replicaClient) podName() string { return r.statefulSet + "-0" }

// deliver writes the sidecar's Secret and NetworkPolicy. continuous is nil during a release.
func (r *replicaClient) deliver(ctx context.Context, config archive.Config, continuous *v1alpha1.ContinuousArchiving) delivery {
	set, err := r.readStatefulSet(ctx)
	if continuous == nil && apierrors.IsNotFound(err) { // Its Secret is deleted with it.
		return delivery{}
	} else if err != nil {
		return delivery{err: err}
	}
	list, err := r.NetworkingV1().NetworkPolicies(set.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return delivery{err: err}
	}
	var own *networkingv1.NetworkPolicy
	var others []*networkingv1.NetworkPolicy
	for i := range list.Items {
		if policy := &list.Items[i]; policy.Name == sidecar.SecretName(r.dataset.Name) && policy.Labels[labelArchiverOf] != "" {
			own = policy
		} else {
			others = append(others, policy)
		}
	}
	podLabels := labels.Merge(set.Spec.Template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: r.podName(), appsv1.PodIndexLabel: "0"})
	restricted := continuous != nil && len(netpolicy.Isolating(others, podLabels, networkingv1.PolicyTypeEgress)) > 0
	var egress *networkingv1.NetworkPolicy
	if restricted { // In any other pod, the policy would block the database's own connections.
		egress = r.egressPolicy(set, config.Stores, continuous.EgressCIDRs)
	}
	config.Description = archive.Description{ID: archive.ID{Namespace: set.Namespace, Dataset: r.dataset.Name, UID: string(r.dataset.UID)},
		Driver: r.dataset.Spec.Driver}
	var describeErr error
	if continuous != nil { // Archiving continues with the previous description.
		describeErr = r.describe(ctx, &config.Description, set, others, continuous.Sidecar)
	}
	return delivery{err: errors.Join(r.writeSecret(ctx, set, config), r.writeNetworkPolicy(ctx, own, egress), describeErr),
		egressRestricted: restricted && len(continuous.EgressCIDRs) == 0}
}

// readStatefulSet fails for a namespace that its cluster has not opted in.
func (r *replicaClient) readStatefulSet(ctx context.Context) (*appsv1.StatefulSet, error) {
	namespace, err := r.CoreV1().Namespaces().Get(ctx, r.dataset.Namespace, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	ours := v1alpha1.HubNamespace{Name: namespace.Name, UID: cmp.Or(r.hubNamespace, &corev1.Namespace{}).UID}
	if !ours.Has(namespace.Labels) {
		return nil, errors.New(ours.Refusal(namespace.Labels))
	}
	return r.AppsV1().StatefulSets(namespace.Name).Get(ctx, r.statefulSet, metav1.GetOptions{})
}

// objectMeta makes the StatefulSet the owner, so that the credentials leave a cluster together with its replica.
func (r *replicaClient) objectMeta(set *appsv1.StatefulSet) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: set.Namespace, Name: sidecar.SecretName(r.dataset.Name), Labels: map[string]string{labelArchiverOf: string(r.dataset.UID)},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: set.Name, UID: set.UID}}}
}

func (r *replicaClient) writeSecret(ctx context.Context, set *appsv1.StatefulSet, config archive.Config) error {
	secrets, secret := r.CoreV1().Secrets(set.Namespace), &corev1.Secret{ObjectMeta: r.objectMeta(set)}
	live, err := secrets.Get(ctx, secret.Name, metav1.GetOptions{})
	exists := err == nil
	var previous archive.Config
	switch {
	case exists && live.Labels[labelArchiverOf] == "":
		return fmt.Errorf("the Secret %s/%s was not created by Tripod. Rename or delete it", secret.Namespace, secret.Name)
	case exists:
		_ = json.Unmarshal(live.Data[sidecar.ConfigKey], &previous) // A damaged configuration is replaced.
	case !apierrors.IsNotFound(err):
		return err
	}
	text, err := json.Marshal(r.complete(config, previous))
	if err != nil {
		return err
	}
	secret.Data = map[string][]byte{sidecar.ConfigKey: text}
	switch {
	case !exists:
		_, err = secrets.Create(ctx, secret, metav1.CreateOptions{})
	case bytes.Equal(live.Data[sidecar.ConfigKey], text) && slices.Equal(live.OwnerReferences, secret.OwnerReferences):
		return nil
	default:
		live.Data, live.OwnerReferences = secret.Data, secret.OwnerReferences
		_, err = secrets.Update(ctx, live, metav1.UpdateOptions{})
	}
	if err == nil { // If the patch fails, the kubelet updates the mount within about a minute.
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, annotationConfigured, time.Now().UTC().Format(time.RFC3339Nano))
		_, _ = r.CoreV1().Pods(set.Namespace).Patch(ctx, r.podName(), types.MergePatchType, patch, metav1.PatchOptions{})
	}
	return err
}

// complete keeps what is momentarily unknown. A budget that fell while a guard restarts would discard retained WAL.
func (r *replicaClient) complete(config, previous archive.Config) archive.Config {
	config.LogBudget = cmp.Or(config.LogBudget, r.volumeBytes/4, previous.LogBudget, fallbackLogBudget)
	if next, last := &config.Description, previous.Description; len(config.Stores) > 0 && next.ID == last.ID {
		next.Image, next.Manifests = cmp.Or(next.Image, last.Image), cmp.Or(next.Manifests, last.Manifests)
	}
	return config
}

func (r *replicaClient) deleteSecret(ctx context.Context) error {
	secrets := r.CoreV1().Secrets(r.dataset.Namespace)
	live, err := secrets.Get(ctx, sidecar.SecretName(r.dataset.Name), metav1.GetOptions{})
	if err == nil && live.Labels[labelArchiverOf] != "" {
		err = secrets.Delete(ctx, live.Name, *metav1.NewPreconditionDeleteOptions(string(live.UID)))
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// egressPolicy lets the archiver reach the stores in the given networks, and the guard copy a restore of its namespace.
func (r *replicaClient) egressPolicy(set *appsv1.StatefulSet, stores []archive.Store, networks []string) *networkingv1.NetworkPolicy {
	var rule networkingv1.NetworkPolicyEgressRule
	for _, network := range networks {
		rule.To = append(rule.To, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: network}})
	}
	for _, store := range stores {
		endpoint, _ := url.Parse(store.Endpoint) // ParseStore has validated it.
		port := intstr.Parse(cmp.Or(endpoint.Port(), map[string]string{"http": "80", "https": "443"}[endpoint.Scheme]))
		if !slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return *p.Port == port }) {
			rule.Ports = append(rule.Ports, networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: &port})
		}
	}
	restores := &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: v1alpha1.LabelRestore, Operator: metav1.LabelSelectorOpExists}}}
	rules := []networkingv1.NetworkPolicyEgressRule{{To: []networkingv1.NetworkPolicyPeer{{PodSelector: restores}},
		Ports: []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(v1alpha1.RestoreTransferPort))}}}}
	if len(networks) > 0 { // Without a peer, the rule would allow every address.
		rules = append(rules, rule)
	}
	// The guard resolves the agent's name, so the pod's other policies already allow DNS.
	return &networkingv1.NetworkPolicy{ObjectMeta: r.objectMeta(set), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{appsv1.StatefulSetPodNameLabel: r.podName()}},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress}, Egress: rules}}
}

// writeNetworkPolicy turns live into wanted. Either may be nil.
func (r *replicaClient) writeNetworkPolicy(ctx context.Context, live, wanted *networkingv1.NetworkPolicy) (err error) {
	policies := r.NetworkingV1().NetworkPolicies(r.dataset.Namespace)
	switch {
	case live == nil && wanted == nil:
	case live == nil:
		_, err = policies.Create(ctx, wanted, metav1.CreateOptions{})
	case wanted == nil:
		err = policies.Delete(ctx, live.Name, *metav1.NewPreconditionDeleteOptions(string(live.UID)))
	case !equality.Semantic.DeepEqual(live.Spec, wanted.Spec):
		patch, _ := json.Marshal([]any{map[string]any{"op": "replace", "path": "/spec", "value": wanted.Spec}}) // a type of the API
		_, err = policies.Patch(ctx, live.Name, types.JSONPatchType, patch, metav1.PatchOptions{})
	}
	return err
}
