package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// unreadyWithin is how long the agent's pods may still count as ready without a session.
const unreadyWithin = 30 * time.Second

// agent is Tripod in one cluster.
type agent struct {
	api       client.Client
	kinds     []schema.GroupVersionKind
	namespace string
	// release is the Helm release that installed the agent, or zero.
	release client.ObjectKey
}

// Agent takes Tripod out of the cluster whose own API server config names.
func Agent(ctx context.Context, config *rest.Config, namespace string) (*Steps, error) {
	api, err := procedure.NewClient(config)
	if err != nil {
		return nil, err
	}
	served, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	s := &Steps{}
	resources, err := served.ServerPreferredResources()
	if discovery.IsGroupDiscoveryFailedError(err) {
		s.Note("Some API groups are unavailable, so Tripod's objects in them are not removed: %v", err)
	} else if err != nil {
		return nil, fmt.Errorf("cannot discover the cluster's API resources: %w", err)
	}
	a := &agent{api: api, kinds: scannable(resources), namespace: namespace}
	return s, a.prepare(ctx, s)
}

func (a *agent) prepare(ctx context.Context, s *Steps) error {
	if slices.Contains(a.kinds, v1alpha1.GroupVersion.WithKind("Dataset")) {
		return errors.New("the agent cannot be uninstalled, because this context points to the hub. " +
			"Use a --kubeconfig and --context that connect directly to the cluster")
	}
	if err := a.stopFormerCopies(ctx, s); err != nil {
		return err
	}
	if err := a.stop(ctx, s); err != nil {
		return err
	}
	if err := errors.Join(a.releaseServices(ctx, s), a.endPodUpdates(ctx, s), a.endIsolations(ctx, s), a.removeStartGates(ctx, s)); err != nil {
		return err
	}
	found, err := a.scan(ctx)
	if err != nil {
		return err
	}
	if len(found.marked) > 0 {
		s.Add(a.unmarkAll, "remove Tripod's labels and annotations from %d objects, without deleting or restarting them", len(found.marked))
	}
	if len(found.own) > 0 {
		slices.Reverse(found.own) // Helm's Secrets before the Deployment that names them
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, a.api, found.own...) }, "delete Tripod's own objects:%s", listed(found.own))
	}
	var namespace corev1.Namespace
	err = a.api.Get(ctx, client.ObjectKey{Name: a.namespace}, &namespace)
	switch {
	case err != nil:
	case len(found.tenants) > 0:
		s.Note("Namespace %s is kept, because it contains objects that do not belong to the agent:%s", a.namespace, listed(found.tenants))
	case a.namespace == v1alpha1.NamespaceSystem || namespace.Labels["app.kubernetes.io/name"] == agentName:
		s.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, a.api, &namespace) }, "delete namespace %s", a.namespace)
	}
	if s.Empty() {
		s.Note("Tripod is not installed in this cluster, so there is nothing to remove.")
	}
	return client.IgnoreNotFound(err)
}

// stopFormerCopies refuses while a guard has its Secret, which goes only when the hub has taken
// the copy out of its dataset.
func (a *agent) stopFormerCopies(ctx context.Context, s *Steps) error {
	var sets appsv1.StatefulSetList
	refusals := []error{a.api.List(ctx, &sets)}
	for _, set := range sets.Items {
		volume := guardVolume(&set.Spec.Template.Spec)
		if volume == nil || set.Spec.Replicas != nil && *set.Spec.Replicas == 0 {
			continue
		}
		secret := volume.Secret.SecretName
		err := a.api.Get(ctx, client.ObjectKey{Namespace: set.Namespace, Name: secret}, &corev1.Secret{})
		if err == nil {
			err = fmt.Errorf("the agent cannot be removed, because StatefulSet %s/%s runs a database that needs the agent. "+
				"First run `tripodctl remove protection %[1]s/%[3]s`, or `tripodctl remove cluster`. If the cluster has already been removed from the hub, "+
				"stop the database instead: kubectl -n %[1]s scale statefulset %[2]s --replicas=0",
				set.Namespace, set.Name, strings.TrimPrefix(secret, v1alpha1.GuardSecretPrefix))
		}
		if !apierrors.IsNotFound(err) {
			refusals = append(refusals, err)
		}
		s.Add(func(ctx context.Context) error {
			return procedure.Edit(ctx, a.api, &set, func() error {
				if claims := set.Spec.PersistentVolumeClaimRetentionPolicy; claims != nil {
					claims.WhenScaled = appsv1.RetainPersistentVolumeClaimRetentionPolicyType
				}
				set.Spec.Replicas = new(int32(0))
				return nil
			})
		}, "scale StatefulSet %s/%s to 0, because its database replica no longer belongs to a dataset; its volume is kept", set.Namespace, set.Name)
	}
	return errors.Join(refusals...)
}

// stop makes the agent's end the first step: a running agent repairs what is changed.
func (a *agent) stop(ctx context.Context, s *Steps) error {
	var agents appsv1.DeploymentList
	if err := a.api.List(ctx, &agents, client.MatchingLabels{"app.kubernetes.io/name": agentName}); err != nil {
		return err
	}
	for _, d := range agents.Items {
		if d.Namespace != a.namespace {
			return fmt.Errorf("an agent runs in namespace %s, and this command would remove its permissions. To uninstall that agent, use --namespace %[1]s. "+
				"To keep that agent, delete only namespace %s with kubectl",
				d.Namespace, a.namespace)
		}
		bounded, cancel := context.WithTimeout(ctx, unreadyWithin)
		err := procedure.AwaitObject(bounded, a.api, &d, "the agent has no session", func() bool { return d.Status.ReadyReplicas == 0 })
		cancel()
		if err != nil {
			return errors.New("the agent cannot be uninstalled while it is connected to its hub. First run: tripodctl remove cluster CLUSTER")
		}
		a.release = client.ObjectKey{Namespace: d.Annotations["meta.helm.sh/release-namespace"], Name: d.Annotations["meta.helm.sh/release-name"]}
		s.AddFirst("stop the agent", func(ctx context.Context) error {
			if err := procedure.Edit(ctx, a.api, &d, func() error { d.Spec.Replicas = new(int32(0)); return nil }); err != nil {
				return err
			}
			return procedure.Await(ctx, "the agent's pods have ended", func() (bool, error) {
				var pods corev1.PodList
				err := a.api.List(ctx, &pods, client.InNamespace(a.namespace), client.MatchingLabels{"app.kubernetes.io/name": agentName})
				return !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning }), err
			})
		})
	}
	return nil
}

// unmarkAll looks again until nothing is marked: controllers copy marks to the objects that they own.
func (a *agent) unmarkAll(ctx context.Context) error {
	for {
		found, err := a.scan(ctx)
		for _, o := range found.marked {
			err = errors.Join(err, client.IgnoreNotFound(procedure.Edit(ctx, a.api, o, func() error { unmark(o); return nil })))
		}
		if err != nil || len(found.marked) == 0 {
			return err
		}
	}
}
