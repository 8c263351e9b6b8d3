package takeover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const podSecurityPrefix = "pod-security.kubernetes.io/"

// namespaceRestrictions are the Pod Security labels and the NetworkPolicies of a namespace.
type namespaceRestrictions struct {
	labels   labels.Set
	policies []*networkingv1.NetworkPolicy
}

func readRestrictions(ctx context.Context, cluster client.Client, name string) (r namespaceRestrictions, err error) {
	var namespace corev1.Namespace
	if err := cluster.Get(ctx, client.ObjectKey{Name: name}, &namespace); client.IgnoreNotFound(err) != nil {
		return r, err
	}
	r.labels = namespace.Labels
	maps.DeleteFunc(r.labels, func(key, _ string) bool { return !strings.HasPrefix(key, podSecurityPrefix) })
	r.policies, err = policiesIn(ctx, cluster, name)
	return r, err
}

// missingIn returns copies of the restrictions that another namespace lacks. It leaves out the policies that a
// controller or Tripod manages, because their owner decides where they belong.
func (r namespaceRestrictions) missingIn(other namespaceRestrictions) namespaceRestrictions {
	missing := namespaceRestrictions{labels: maps.Clone(r.labels)}
	maps.DeleteFunc(missing.labels, func(key, _ string) bool { return other.labels.Has(key) })
	for _, policy := range r.policies {
		if metav1.GetControllerOf(policy) != nil || policy.Labels[v1alpha1.LabelManagedBy] == v1alpha1.ManagedByTripod ||
			slices.ContainsFunc(other.policies, func(p *networkingv1.NetworkPolicy) bool { return p.Name == policy.Name }) {
			continue
		}
		copied := &networkingv1.NetworkPolicy{ObjectMeta: ownMeta(policy), Spec: *policy.Spec.DeepCopy()}
		metav1.SetMetaDataLabel(&copied.ObjectMeta, v1alpha1.LabelAdopt, "true") // A standby application may keep the copy up to date later.
		missing.policies = append(missing.policies, copied)
	}
	return missing
}

// String is empty if there are no restrictions.
func (r namespaceRestrictions) String() string {
	var names []string
	for _, key := range slices.Sorted(maps.Keys(r.labels)) {
		names = append(names, "label "+key+"="+r.labels[key])
	}
	for _, policy := range r.policies {
		names = append(names, "NetworkPolicy "+policy.Name)
	}
	return strings.Join(names, ", ")
}

// addTo creates the namespace if the cluster lacks it.
func (r namespaceRestrictions) addTo(ctx context.Context, cluster client.Client, name string) error {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	err := cluster.Get(ctx, client.ObjectKeyFromObject(namespace), namespace)
	if apierrors.IsNotFound(err) {
		err = cluster.Create(ctx, namespace)
	}
	if err == nil && len(r.labels) > 0 {
		err = procedure.Edit(ctx, cluster, namespace, func() error {
			namespace.Labels = labels.Merge(r.labels, namespace.Labels)
			return nil
		})
	}
	for _, policy := range r.policies {
		if err == nil {
			err = client.IgnoreAlreadyExists(cluster.Create(ctx, policy.DeepCopy()))
		}
	}
	return err
}

// planStandbyNamespaces returns, by cluster, the restrictions that the standbys' namespaces get from the original's. A
// namespace that already has pods gets none, because a new restriction could cut those pods off.
func (c clientScope) planStandbyNamespaces(ctx context.Context) map[string]namespaceRestrictions {
	const unreadable = "the restrictions of namespace %s in cluster %s cannot be read, so a standby could lack them: %v"
	namespace, plans := c.Set.Namespace, map[string]namespaceRestrictions{}
	original, err := readRestrictions(ctx, c.clusters[c.Cluster], namespace)
	if err != nil {
		c.miss(unreadable, namespace, c.Cluster, err)
	}
	for _, cluster := range c.To {
		there, err := readRestrictions(ctx, c.clusters[cluster], namespace)
		if labels.Conflicts(original.labels, there.labels) {
			c.note("WARNING: Namespace %s has the Pod Security labels %s in cluster %s, but %s in cluster %s. The command keeps both.",
				namespace, original.labels, c.Cluster, there.labels, cluster)
		}
		var pods corev1.PodList
		switch missing := original.missingIn(there); {
		case err != nil:
			c.miss(unreadable, namespace, cluster, err)
		case missing.String() == "":
		case c.clusters[cluster].List(ctx, &pods, client.InNamespace(namespace), client.Limit(1)) != nil || len(pods.Items) > 0:
			c.note("WARNING: Namespace %s in cluster %s lacks these restrictions: %s. Add them yourself, because they could affect its existing pods.",
				namespace, cluster, missing)
		default:
			plans[cluster] = missing
		}
	}
	return plans
}

// addRestrictionSteps must precede the creation of the standbys, so that no replica ever runs without the restrictions.
func (t *execution) addRestrictionSteps(s *procedure.Steps) {
	for _, cluster := range slices.Sorted(maps.Keys(t.services.restrictions)) {
		missing := t.services.restrictions[cluster]
		s.Add(func(ctx context.Context) error {
			if err := missing.addTo(ctx, t.clusters[cluster], t.Set.Namespace); err != nil {
				return fmt.Errorf("%w. Ask the cluster's administrator to create the namespace with these restrictions", err)
			}
			return nil
		}, "give namespace %s in %s the restrictions that it has in %s: %s", t.Set.Namespace, cluster, t.Cluster, missing)
	}
}

// restrictionsComment tells the user of printed manifests what the skipped steps would have added. It returns an error
// if a standby would admit clients that the original rejects.
func (t *plan) restrictionsComment() (comment string, _ error) {
	for _, cluster := range slices.Sorted(maps.Keys(t.services.restrictions)) {
		missing := t.services.restrictions[cluster]
		advice := fmt.Sprintf("give namespace %s in cluster %s these restrictions: %s", t.Set.Namespace, cluster, missing)
		if len(t.services.restrictingPolicies(missing.policies)) > 0 {
			return "", fmt.Errorf("the manifests would let more clients connect to the standby than to the database. First %s", advice)
		}
		comment += "# Before you apply these manifests, " + advice + "\n"
	}
	return comment, nil
}
