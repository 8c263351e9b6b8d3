package arrive

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// waiter is a command that waits in the background.
type waiter struct {
	line  string
	ended chan error
}

func (s *server) waits(t *testing.T, line string) waiter {
	w := waiter{line, make(chan error, 1)}
	go func() {
		_, err := s.tries(t, line+" --timeout="+patience.String())
		w.ended <- err
	}()
	return w
}

func (w waiter) stillWaits(t *testing.T) {
	t.Helper()
	if len(w.ended) > 0 {
		t.Fatalf("%s has ended early, with error %v", w.line, <-w.ended)
	}
}

// halfway lets an image start in north only, and waits until the hub knows that north is ahead.
func (f *fleet) halfway(t *testing.T, namespace, image string) {
	t.Helper()
	f.north.pulls(namespace, image)
	f.south.awaitPod(t, namespace, image)
	eventually(t, "north is healthy with "+image+", and south is not", func() error {
		var p v1alpha1.Placement
		must(t, f.hub.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "all"}, &p))
		if c, all := p.Status.Clusters, p.Status.Templates; len(c) != 2 || c[0].Healthy != all || c[1].Applied != all || c[1].Healthy == all {
			return fmt.Errorf("%+v", p.Status)
		}
		return nil
	})
}

// jobHalfway lets a Job that is named as its image end in north only.
func (f *fleet) jobHalfway(t *testing.T, namespace, image string) {
	t.Helper()
	f.north.pulls(namespace, image)
	f.south.awaitPod(t, namespace, image)
	status := "kubectl get -o jsonpath={.status} -n " + namespace + " job/" + image
	f.north.shows(t, status, `"Complete"`)
	f.hub.shows(t, status, `"active":1`)
}

// States of a rollout.
const (
	ended    = "ended"
	underWay = "under way"
	failed   = "failed"
)

// judgements are the states of an object by each tool's own rules.
func (f *fleet) judgements(t *testing.T, o *object) map[string]string {
	states := map[string]string{}
	if viewer, err := polymorphichelpers.StatusViewerFor(o.GroupVersionKind().GroupKind()); err == nil {
		_, done, err := viewer.Status(o, 0)
		states["kubectl"] = map[bool]string{true: ended, false: underWay}[done]
		if err != nil {
			states["kubectl"] = failed
		}
	}
	if !*gitops {
		return states
	}
	text, err := o.MarshalJSON()
	must(t, err)
	meaning := map[string]string{"Current": ended, "Healthy": ended, "InProgress": underWay, "Progressing": underWay, "Failed": failed, "Degraded": failed}
	for _, judge := range []string{"kstatus", "argocd-health"} {
		command := f.hub.command(t, judge)
		command.Stdin = bytes.NewReader(text)
		out, err := command.Output()
		must(t, err)
		states[judge] = meaning[strings.Fields(string(out))[0]]
	}
	return states
}

func (f *fleet) allJudge(t *testing.T, o *object, want ...string) error {
	for judge, state := range f.judgements(t, o) {
		if !slices.Contains(want, state) {
			return fmt.Errorf("for %s the rollout of %s is %q, want %q: generation %d, %v", judge, title(o), state, want, o.GetGeneration(), o.Object["status"])
		}
	}
	return nil
}

func (f *fleet) becomes(t *testing.T, o *object, want string) {
	t.Helper()
	eventually(t, "the hub's "+title(o), func() error { return f.allJudge(t, f.hub.holds(t, o), want) })
}

// alwaysSince judges every version that the hub has had of an object since the given one.
func (f *fleet) alwaysSince(t *testing.T, o *object, want ...string) {
	t.Helper()
	last, list := f.hub.holds(t, o).GetResourceVersion(), &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(o.GroupVersionKind())
	versions, err := f.hub.Watch(t.Context(), list,
		&client.ListOptions{Namespace: o.GetNamespace(), Raw: &metav1.ListOptions{ResourceVersion: o.GetResourceVersion()}})
	must(t, err)
	defer versions.Stop()
	for ok := true; ok; o, ok = (<-versions.ResultChan()).Object.(*object) {
		must(t, f.allJudge(t, o, want...))
		if o.GetResourceVersion() == last {
			return
		}
	}
	t.Fatal("the watch has ended")
}

// put applies one object, and returns the server's answer.
func (s *server) put(t *testing.T, namespace, manifest string) *object {
	objects, err := objectsOf(file(t, manifest))
	must(t, err)
	objects[0].SetNamespace(namespace)
	must(t, s.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(objects[0]), client.FieldOwner("kubectl")))
	return objects[0]
}

// rollout plays two versions that end in one cluster after the other, a broken one, and its undoing.
func (f *fleet) rollout(kind, strategy string, more ...string) func(*testing.T) {
	return func(t *testing.T) {
		namespace := f.newNamespace(t)
		kubectl, web := "kubectl -n "+namespace, " "+kind+"/web"
		f.hub.put(t, namespace, placementOf(strategy, "apps/v1 "+kind))
		for _, image := range []string{"first", "second"} {
			applied := f.hub.put(t, namespace, workload(kind, image, more...))
			status := f.hub.waits(t, kubectl+" rollout status"+web)
			f.halfway(t, namespace, image)
			f.hub.fails(t, kubectl+" wait --for=condition=Healthy placement/all --timeout=0", "condition not met")
			f.alwaysSince(t, applied, underWay)
			status.stillWaits(t)
			f.south.pulls(namespace, image)
			must(t, <-status.ended)
			f.becomes(t, applied, ended)
			must(t, <-f.hub.waits(t, kubectl+" wait --for=condition=Healthy placement/all").ended)
		}
		f.hub.shows(t, kubectl+" rollout history --revision=1"+web, "first")

		applied := f.hub.put(t, namespace, workload(kind, brokenImage, more...))
		f.south.pulls(namespace, brokenImage)
		f.hub.shows(t, kubectl+" get placement all -o yaml", "ImagePullBackOff")
		f.alwaysSince(t, applied, underWay)
		f.hub.does(t, kubectl+" rollout undo"+web)
		f.south.shows(t, kubectl+" get -o jsonpath={..image}"+web, "second")
		f.becomes(t, applied, ended)
	}
}

func (f *fleet) rolloutFailsInOneCluster(t *testing.T) {
	namespace := f.newNamespace(t)
	f.north.pulls(namespace, "first")
	f.hub.put(t, namespace, placementOf("Duplicate", "apps/v1 Deployment"))
	applied := f.hub.put(t, namespace, workload("Deployment", "first", "progressDeadlineSeconds: 1"))
	available := f.hub.waits(t, "kubectl wait --for=condition=Available deployment/web -n "+namespace)
	f.halfway(t, namespace, "first")
	f.becomes(t, applied, failed)
	f.alwaysSince(t, applied, underWay, failed)
	f.hub.fails(t, "kubectl rollout status deployment/web -n "+namespace, "exceeded its progress deadline")
	available.stillWaits(t)
	f.south.pulls(namespace, "first")
	must(t, <-available.ended)
	f.becomes(t, applied, ended)
}

func (f *fleet) jobsEnd(t *testing.T) {
	namespace := f.newNamespace(t)
	job := func(image string) *object {
		return f.hub.put(t, namespace, "---\n{apiVersion: batch/v1, kind: Job, metadata: {name: "+image+
			"}, spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never, containers: [{name: job, image: "+image+"}]}}}}")
	}
	f.hub.put(t, namespace, placementOf("Duplicate", "batch/v1 Job"))
	good := job("good")
	complete := f.hub.waits(t, "kubectl wait --for=condition=Complete job/good -n "+namespace)
	f.jobHalfway(t, namespace, "good")
	complete.stillWaits(t)
	f.south.pulls(namespace, "good")
	must(t, <-complete.ended)
	f.becomes(t, good, ended)

	broken := job(brokenImage)
	f.north.pulls(namespace, brokenImage)
	f.south.pulls(namespace, brokenImage)
	must(t, <-f.hub.waits(t, "kubectl wait --for=condition=Failed job/broken -n "+namespace).ended)
	f.becomes(t, broken, failed)
}
