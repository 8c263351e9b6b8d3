package applier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/keymutex"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// lentFor is how long a namespace that was found lent counts as lent, unless the watch says otherwise.
const lentFor = 10 * time.Second

var errNotLent = errors.New("the agent may not change this object")

// consent asks the cluster whether an order may touch what the cluster's own people have: their
// namespaces and their roles. It is safe for concurrent use.
type consent struct {
	cluster cluster
	// changed is told of a namespace whose label has changed.
	changed func(namespace string)
	// locks have the workers ask for a namespace once.
	locks keymutex.KeyMutex
	// lent has a loan by the namespace's name.
	lent sync.Map
}

// loan says to which namespace of the hub a namespace was found lent, at which version, and when.
type loan struct {
	to      types.UID
	version string
	at      time.Time
	// labels are the newest that the hub has asked for, and notice names those that were not set.
	labels namespaceLabels
	notice string
}

// lock returns what is known of a namespace's loan.
func (c *consent) lock(namespace string) (known loan, unlock func()) {
	c.locks.LockKey(namespace)
	stored, _ := c.lent.Load(namespace)
	known, _ = stored.(loan)
	return known, func() { _ = c.locks.UnlockKey(namespace) }
}

// watch is the watcher of namespaces.
func (c *consent) watch(namespace identity, version string) {
	known, unlock := c.lock(namespace.name)
	defer unlock()
	if version == "" || version != known.version {
		c.lent.Delete(namespace.name)
		c.changed(namespace.name)
	}
}

func hubNamespace(key *agentv1.ObjectKey, uid string) v1alpha1.HubNamespace {
	if key.GetNamespace() == "" {
		return v1alpha1.HubNamespace{}
	}
	return v1alpha1.HubNamespace{Name: key.GetNamespace(), UID: types.UID(uid)}
}

func namespaceKey(name string) *agentv1.ObjectKey {
	return &agentv1.ObjectKey{ApiVersion: "v1", Kind: "Namespace", Name: name}
}

// toPlace makes the order's namespace if there is none, and says why the object may not be
// placed. An order that is not judged goes on as it was accepted.
func (c *consent) toPlace(ctx context.Context, o order, wanted *unstructured.Unstructured, fleet string) (notice string, _ error) {
	notice, err := c.enter(ctx, o)
	if !o.judged {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return notice, c.toBind(ctx, wanted, fleet)
}

// toBury says why the object of a tombstone may not be deleted.
func (c *consent) toBury(ctx context.Context, o order) error {
	if !o.judged {
		return nil
	}
	_, err := c.enter(ctx, o)
	return err
}

// enter returns nil when the order's namespace is the hub's. A namespace that an agent has made
// without a label becomes the hub's through the placements that were there before the rules:
// the author of a later placement may be the next team of that name.
func (c *consent) enter(ctx context.Context, o order) (notice string, _ error) {
	known, unlock := c.lock(o.namespace.Name)
	defer unlock()
	if known.to == o.namespace.UID && !known.labels.at.Before(o.labels.at) {
		o.labels = known.labels
	}
	if o.namespace.UID == "" || known.to == o.namespace.UID && time.Since(known.at) < lentFor && known.labels.at == o.labels.at {
		return known.notice, nil
	}
	key := namespaceKey(o.namespace.Name)
	c.cluster.watch(key, v1alpha1.LabelHubNamespace, c.watch)
	live, err := c.cluster.get(ctx, key)
	switch {
	case apierrors.IsNotFound(err) && o.manifest != nil:
		if live, err = c.label(ctx, o.namespace, o.labels.set, onlyCreate); apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			live, err = c.cluster.get(ctx, key)
		}
	case err == nil && !o.judged && madePlainByAgent(live):
		live, err = c.label(ctx, o.namespace, nil, live.GetResourceVersion())
	}
	if err != nil {
		return "", fmt.Errorf("namespace %s: %w", o.namespace.Name, err)
	}
	if !o.namespace.Has(live.GetLabels()) {
		return "", fmt.Errorf("%w, because %s", errNotLent, o.namespace.Refusal(live.GetLabels()))
	}
	if live, notice, err = c.relabel(ctx, o, live); err != nil {
		return "", fmt.Errorf("cannot label namespace %s: %w", o.namespace.Name, err)
	}
	c.lent.Store(o.namespace.Name, loan{o.namespace.UID, live.GetResourceVersion(), time.Now(), o.labels, notice})
	return notice, nil
}

// label makes a namespace the hub's, if it is at that version.
func (c *consent) label(ctx context.Context, ours v1alpha1.HubNamespace, more labels.Set, version string) (*unstructured.Unstructured, error) {
	namespace := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace"}}
	namespace.SetName(ours.Name)
	namespace.SetResourceVersion(version)
	namespace.SetLabels(labels.Merge(more, labels.Set{v1alpha1.LabelHubNamespace: string(ours.UID)}))
	return c.cluster.apply(ctx, namespace, false)
}

// madePlainByAgent is true for a namespace of kube.makeNamespace that has no label yet.
func madePlainByAgent(namespace *unstructured.Unstructured) bool {
	_, labelled := namespace.GetLabels()[v1alpha1.LabelHubNamespace]
	return !labelled && slices.ContainsFunc(namespace.GetManagedFields(), writtenByAgent)
}

// rolesOfAPIServers are those that Kubernetes makes for the server behind an APIService.
var rolesOfAPIServers = []string{"ClusterRole system:auth-delegator", "Role kube-system/extension-apiserver-authentication-reader"}

// toBind refuses a binding of a role that is the cluster's own: the hub has judged the binding by
// its own role of that name.
func (c *consent) toBind(ctx context.Context, wanted *unstructured.Unstructured, fleet string) error {
	ref, binds, _ := unstructured.NestedStringMap(wanted.Object, "roleRef")
	if !binds || wanted.GroupVersionKind().Group != v1alpha1.GroupRights {
		return nil
	}
	key := &agentv1.ObjectKey{ApiVersion: wanted.GetAPIVersion(), Kind: ref["kind"], Name: ref["name"]}
	if key.Kind == "Role" {
		key.Namespace = wanted.GetNamespace()
	}
	if key.Kind != "Role" && slices.Contains(v1alpha1.RolesOfEveryCluster, key.Name) || slices.Contains(rolesOfAPIServers, identityOf(key).String()) {
		return nil
	}
	role, err := c.cluster.get(ctx, key)
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Errorf("the role binding refers to %s, which does not exist in the cluster. Create that role on the hub, and add it to a Placement",
			identityOf(key))
	case err != nil:
		return fmt.Errorf("cannot read %s, which the role binding refers to: %w", identityOf(key), err)
	case role.GetLabels()[v1alpha1.LabelPlace] != "true" && ownership.Read(role, fleet).Owner() == ownership.SomebodyElse:
		return fmt.Errorf(
			"the role binding refers to %s, which Tripod does not manage. To allow the binding, a cluster administrator runs `kubectl%s label %s %s %s=true`",
			identityOf(key), inNamespace(key.Namespace), strings.ToLower(key.Kind), key.Name, v1alpha1.LabelPlace)
	}
	return nil
}
