package cnpgprotect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

// defaultMonitoring is the ConfigMap that each operator copies into the namespace itself.
const defaultMonitoring = "cnpg-default-monitoring"

type plan struct {
	takeover.Request
	hub      client.Client
	clusters map[string]client.Client
	source   cnpg.Cluster
	// hosts maps each member to the address of its node port.
	hosts map[string]string
	// dependencies are the Secrets and ConfigMaps that the replica clusters need.
	dependencies []*unstructured.Unstructured
}

func (p *plan) members() []string { return append([]string{p.Cluster}, p.To...) }

// prepare reads all clusters, and changes nothing.
func (p *plan) prepare(ctx context.Context) error {
	if err := p.checkSource(ctx); err != nil {
		return err
	}
	if err := p.readDependencies(ctx); err != nil {
		return fmt.Errorf("cannot read the Cluster's Secrets and ConfigMaps: %w", err)
	}
	p.hosts = map[string]string{}
	problems := []error{p.checkNodePort(ctx)}
	for _, name := range p.members() {
		err := errors.Join(takeover.CheckReusedName(ctx, p.clusters[name], p.Set), p.findHost(ctx, name))
		if err == nil && name != p.Cluster {
			err = p.checkTarget(ctx, name)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("cluster %s: %w", name, err))
		}
	}
	return errors.Join(problems...)
}

func (p *plan) checkSource(ctx context.Context) error {
	var d v1alpha1.Dataset
	err := p.hub.Get(ctx, p.Set, &d)
	sameMembers := slices.EqualFunc(d.Spec.Members, p.members(), func(m v1alpha1.DatasetMember, name string) bool { return m.Cluster == name })
	switch {
	case client.IgnoreNotFound(err) != nil:
		return err
	case err == nil && (d.Spec.Driver != cnpg.Driver || !sameMembers || d.Status.Epoch > 1):
		return errors.New("a Dataset of that name has another driver or other members, or its primary has moved. Edit that Dataset instead")
	case err != nil && p.source.GetAnnotations()[cnpg.AnnotationState] != "":
		return fmt.Errorf("it belonged to a Dataset that was deleted. Remove its annotation %s in every cluster", cnpg.AnnotationState)
	case p.source.Text("spec", "replica", "source") != "" && (p.source.Self() != p.Cluster || p.source.IsReplica()):
		return errors.New("it already has a spec.replica. See docs/cloudnativepg.md#use-an-existing-topology")
	case p.source.Text("status", "phase") != cnpg.PhaseHealthy:
		return fmt.Errorf("its phase is %q. Run the command again when it is healthy", p.source.Text("status", "phase"))
	case apierrors.IsNotFound(err):
		return p.checkLeftovers(ctx)
	}
	return nil
}

// checkLeftovers refuses the objects that tripodctl remove protection leaves. The steps would keep them as they are, and clients
// would not follow the next failover.
func (p *plan) checkLeftovers(ctx context.Context) error {
	app, route, service := &v1alpha1.Application{}, &v1alpha1.GlobalService{}, &corev1.Service{ObjectMeta: p.named(p.Set.Name + "-primary")}
	problems := []error{client.IgnoreNotFound(p.hub.Get(ctx, p.Set, app)), client.IgnoreNotFound(p.hub.Get(ctx, p.Set, route)),
		client.IgnoreNotFound(p.clusters[p.Cluster].Get(ctx, client.ObjectKeyFromObject(service), service))}
	if app.Name != "" && !slices.Contains(app.Spec.Datasets, p.Set.Name) {
		problems = append(problems, fmt.Errorf("the existing Application %s does not list the dataset; edit or delete it", p.Set))
	}
	if route.Name != "" && len(route.EndpointsIn(p.To)) == 0 {
		problems = append(problems, fmt.Errorf("the existing GlobalService %s has no endpoint for a replica cluster; edit or delete it", p.Set))
	}
	if len(service.Spec.Selector) > 0 && service.Labels[v1alpha1.LabelGlobalService] == "" {
		problems = append(problems, fmt.Errorf("the existing Service %s in cluster %s would not follow the primary; point its clients at %s-rw and delete it",
			service.Name, p.Cluster, p.Set.Name))
	}
	return errors.Join(problems...)
}

// readDependencies uses the Role that the operator maintains for the instances, because it names every object that they read.
func (p *plan) readDependencies(ctx context.Context) error {
	api := p.clusters[p.Cluster]
	var role rbacv1.Role
	if err := api.Get(ctx, p.Set, &role); err != nil {
		return err
	}
	for _, rule := range role.Rules {
		kind := map[string]string{"secrets": "Secret", "configmaps": "ConfigMap"}[strings.Join(rule.Resources, ",")]
		for _, name := range rule.ResourceNames {
			if kind == "" || name == defaultMonitoring {
				continue
			}
			o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": kind}}
			if err := api.Get(ctx, client.ObjectKey{Namespace: p.Set.Namespace, Name: name}, o); apierrors.IsNotFound(err) {
				continue
			} else if err != nil {
				return err
			}
			o.Object["metadata"] = map[string]any{"namespace": p.Set.Namespace, "name": name, "labels": map[string]any{"cnpg.io/reload": "true"}}
			p.dependencies = append(p.dependencies, o)
		}
	}
	return nil
}

// findHost prefers --address, then the address that an earlier attempt chose, and then that of the only node.
func (p *plan) findHost(ctx context.Context, cluster string) (err error) {
	if p.hosts[cluster] = cmp.Or(p.Addresses[cluster], p.source.External(cluster).Text("connectionParameters", "host")); p.hosts[cluster] == "" {
		p.hosts[cluster], err = takeover.OnlyNodeAddress(ctx, p.clusters[cluster], cluster)
	}
	return err
}

func (p *plan) checkTarget(ctx context.Context, cluster string) error {
	api, existing := p.clusters[cluster], cnpg.New(p.Set.Namespace, p.Set.Name)
	switch err := api.Get(ctx, p.Set, existing.Unstructured); {
	case meta.IsNoMatchError(err):
		return errors.New("the CloudNativePG operator is not installed; install the version that the primary uses")
	case err == nil && (existing.Self() != cluster || !existing.IsReplica()):
		return errors.New("another Cluster has the same name; delete it or choose another cluster")
	case !apierrors.IsNotFound(err):
		return err
	}
	for _, want := range p.dependencies {
		have := want.DeepCopy()
		if err := api.Get(ctx, client.ObjectKeyFromObject(want), have); client.IgnoreNotFound(err) != nil {
			return err
		}
		if !reflect.DeepEqual(have.Object["data"], want.Object["data"]) {
			return fmt.Errorf("%s %s differs from the primary's; delete it or make it equal", want.GetKind(), want.GetName())
		}
	}
	return nil
}
