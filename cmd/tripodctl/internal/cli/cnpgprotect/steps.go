package cnpgprotect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// steps can all be repeated, so the same command continues an interrupted attempt.
func (p *plan) steps() *procedure.Steps {
	s := &procedure.Steps{}
	for _, name := range p.members() {
		s.Add(func(ctx context.Context) error { return p.expose(ctx, name) },
			"opt namespace %s in to the hub in cluster %s, and expose PostgreSQL at %s", p.Set.Namespace, name, p.address(name))
	}
	s.Add(p.editSource, "add the distributed topology to Cluster %s in cluster %s, without a restart", p.Set, p.Cluster)
	var copied []string
	for _, o := range p.dependencies {
		copied = append(copied, o.GetKind()+" "+o.GetName())
	}
	for _, name := range p.To {
		s.Add(func(ctx context.Context) error { return p.createReplica(ctx, name) },
			"create a replica cluster in cluster %s, with copies of %s", name, strings.Join(copied, ", "))
	}
	s.Add(p.createHubObjects, "create the Dataset, Application and GlobalService %s in the hub", p.Set)
	s.Add(p.awaitStreaming, "wait until every replica cluster is streaming")
	s.Note("Point clients at Service %s-primary, with target_session_attrs=read-write. Service %[1]s-rw does not follow a switchover.", p.Set.Name)
	s.Note("The replica clusters have no backup settings. Give each one its own WAL archive.")
	s.Note("Keep spec.smartShutdownTimeout short in every Cluster, because the operator restarts PostgreSQL after a promotion.")
	return s
}

// ensure reads an object, or creates it if it is missing.
func ensure(ctx context.Context, api client.Client, o client.Object) error {
	if err := api.Get(ctx, client.ObjectKeyFromObject(o), o); !apierrors.IsNotFound(err) {
		return err
	}
	return api.Create(ctx, o)
}

func (p *plan) expose(ctx context.Context, cluster string) error {
	api, inHub := p.clusters[cluster], &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: p.Set.Namespace}}
	namespace := inHub.DeepCopy()
	if err := errors.Join(ensure(ctx, p.hub, inHub), ensure(ctx, api, namespace)); err != nil {
		return err
	}
	if ours := (v1alpha1.HubNamespace{Name: inHub.Name, UID: inHub.UID}); !ours.Has(namespace.Labels) {
		if namespace.Labels[v1alpha1.LabelHubNamespace] != "" {
			return errors.New(ours.Refusal(namespace.Labels))
		}
		if err := procedure.Edit(ctx, api, namespace, func() error {
			metav1.SetMetaDataLabel(&namespace.ObjectMeta, v1alpha1.LabelHubNamespace, string(inHub.UID))
			return nil
		}); err != nil {
			return err
		}
	}
	service := p.nodePort()
	if err := ensure(ctx, api, service); err != nil {
		return err
	}
	if !slices.ContainsFunc(service.Spec.Ports, func(port corev1.ServicePort) bool { return port.NodePort == p.Port }) {
		return fmt.Errorf("the existing Service %s does not use node port %d; delete it or change --port", service.Name, p.Port)
	}
	return nil
}

func (p *plan) editSource(ctx context.Context) error {
	return procedure.Edit(ctx, p.clusters[p.Cluster], p.source.Unstructured, func() error {
		p.addTopology(p.source, p.Cluster)
		return nil
	})
}

func (p *plan) createReplica(ctx context.Context, cluster string) error {
	for _, o := range p.dependencies {
		if err := ensure(ctx, p.clusters[cluster], o.DeepCopy()); err != nil {
			return err
		}
	}
	return ensure(ctx, p.clusters[cluster], p.replicaCluster(cluster).Unstructured)
}

// createHubObjects retries, because the hub forbids a Dataset until it has seen that the namespaces are opted in.
func (p *plan) createHubObjects(ctx context.Context) error {
	for _, o := range p.hubObjects() {
		err := retry.OnError(wait.Backoff{Steps: 40, Duration: 500 * time.Millisecond}, apierrors.IsForbidden, func() error { return ensure(ctx, p.hub, o) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) awaitStreaming(ctx context.Context) error {
	return procedure.Await(ctx, "the replica clusters are streaming", func() (bool, error) {
		var d v1alpha1.Dataset
		if err := p.hub.Get(ctx, p.Set, &d); err != nil {
			return false, err
		}
		for _, m := range d.Status.Members {
			if m.State != v1alpha1.StateStreaming && (m.Cluster != p.Cluster || m.State != v1alpha1.StateRunning) {
				return false, fmt.Errorf("the state in cluster %s is %s: %s", m.Cluster, m.State, m.Message)
			}
		}
		return len(d.Status.Members) == len(d.Spec.Members), nil
	})
}
