package takeover

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/mysql/server"
)

func (r Request) credentials() string { return r.Set.Name + "-tripod" }
func (r Request) service() string     { return r.Set.Name + "-copy" }
func (r Request) all() []string       { return append([]string{r.Cluster}, r.To...) }

func (r Request) named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: r.Set.Namespace, Name: name}
}

// datasetSpec requires two replicas for every write if a failover leaves that many.
func (r Request) datasetSpec(driver string, members []v1alpha1.DatasetMember) v1alpha1.DatasetSpec {
	spec := v1alpha1.DatasetSpec{Driver: driver, Protection: r.Protection, Members: members,
		Verification: &v1alpha1.VerificationPolicy{Schedule: v1alpha1.DefaultVerificationSchedule}}
	if r.Protection == v1alpha1.ZeroLoss && len(members) > 2 {
		spec.MinimumReplicas = 2
	}
	return spec
}

// manifests are the hub's objects. The StatefulSet comes last: a hub that has it has all.
func (r Request) manifests(set *appsv1.StatefulSet, s survey, members []v1alpha1.DatasetMember, needs []client.Object,
	extra ...client.Object) []client.Object {
	name := r.Set.Name
	app := &v1alpha1.Application{ObjectMeta: r.named(name), Spec: v1alpha1.ApplicationSpec{Placements: []string{name}, Datasets: []string{name},
		Objectives: r.objectives(members)}}
	objects := []client.Object{
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.Set.Namespace}},
		&corev1.Secret{ObjectMeta: r.named(r.credentials()),
			StringData: map[string]string{"database": s.Largest, "monitor-password": server.RandomPassword(), "replication-password": server.RandomPassword()}},
		r.replicaService(s),
		r.placement(name, r.all(), r.placed()),
		&v1alpha1.Dataset{ObjectMeta: r.named(name), Spec: r.datasetSpec(s.driver(), members)},
	}
	if r.Host != "" {
		objects, app.Spec.Services = append(objects, r.globalService(members)), []string{name}
	}
	objects = append(slices.Concat(objects, needs, extra), app)
	for _, o := range objects[1:] { // a rollback keeps the namespace
		annotations := map[string]string{v1alpha1.AnnotationCreatedBy: "protect"}
		maps.Copy(annotations, o.GetAnnotations())
		o.SetAnnotations(annotations)
	}
	return append(objects, set)
}

// objectives are those that the copies can meet.
func (r Request) objectives(members []v1alpha1.DatasetMember) v1alpha1.Objectives {
	wholeSeconds := func(d time.Duration) int32 { return int32(min(max(0, math.Ceil(d.Seconds())), math.MaxInt32)) }
	rpo := wholeSeconds(r.RPO)
	synchronous := func(m v1alpha1.DatasetMember) bool {
		return m.Cluster != r.Cluster && m.Link != v1alpha1.LinkAsynchronous
	}
	if r.Protection != v1alpha1.Asynchronous && slices.ContainsFunc(members, synchronous) {
		rpo = 0
	}
	return v1alpha1.Objectives{RTOSeconds: wholeSeconds(r.RTO), RPOSeconds: &rpo}
}

// CreatedByProtect is true for an object of the hub that a takeover has created.
func CreatedByProtect(o metav1.Object) bool {
	return o.GetAnnotations()[v1alpha1.AnnotationCreatedBy] == "protect"
}

// placed are the objects that every cluster of the Dataset gets.
func (r Request) placed() []v1alpha1.ResourceSelector {
	return []v1alpha1.ResourceSelector{{APIVersion: "v1", Kind: "Secret", Name: r.credentials()},
		{APIVersion: "v1", Kind: "Service", Name: r.service()}, {APIVersion: "apps/v1", Kind: "StatefulSet", Name: r.Set.Name}}
}

// placement deletes nothing when it goes: the database was there before it.
func (r Request) placement(name string, clusters []string, resources []v1alpha1.ResourceSelector) *v1alpha1.Placement {
	return &v1alpha1.Placement{ObjectMeta: r.named(name), Spec: v1alpha1.PlacementSpec{
		Resources: resources, Clusters: v1alpha1.ClusterSelector{Names: clusters}, WhenLost: v1alpha1.WhenLostKeep, WhenRemoved: v1alpha1.WhenRemovedKeepAll}}
}

// written is an object as a user would write it: with its kind, and without status and empty parts.
func written(api client.Client, o client.Object) (*unstructured.Unstructured, error) {
	kind, err := api.GroupVersionKindFor(o)
	content, err2 := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: content}
	u.SetGroupVersionKind(kind)
	delete(content, "status")
	spec, _ := content["spec"].(map[string]any)
	claims, _ := spec["volumeClaimTemplates"].([]any)
	for _, claim := range claims {
		delete(claim.(map[string]any), "status")
	}
	for key, value := range spec {
		if part, is := value.(map[string]any); is && len(part) == 0 {
			delete(spec, key)
		}
	}
	return u, nil
}

func allWritten(api client.Client, objects []client.Object) (all []*unstructured.Unstructured, _ error) {
	for _, o := range objects {
		u, err := written(api, o)
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return all, nil
}

// PrintManifests writes the objects that the takeover would create in the hub as YAML.
func (t *plan) PrintManifests(out io.Writer) error {
	switch {
	case len(t.objects) == 0:
		return fmt.Errorf("there is nothing to print, because an earlier `tripodctl protect` has already applied the manifests of %s. "+
			"Use --yes instead of -o to continue", t.Set)
	case t.needsCleanup():
		return fmt.Errorf("the manifests would conflict with what an earlier protection of %s has left. Run the command with --yes first, "+
			"and then with -o yaml", t.Set)
	case t.awaitsLoadBalancers():
		return fmt.Errorf("the manifests of %s need the addresses of load balancers that do not exist yet. Run the command with --yes first, "+
			"and then with -o yaml", t.Set)
	}
	comment, err := t.restrictionsComment()
	if err != nil {
		return err
	}
	fmt.Fprint(out, comment)
	return printYAML(out, t.printed)
}

func printYAML(out io.Writer, objects []*unstructured.Unstructured) error {
	for _, o := range objects {
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "---\n%s", text)
	}
	return nil
}
