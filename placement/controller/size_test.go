package controller_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/applier"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

var (
	stormSeed    = flag.Uint64("seed", 1, "of the storm")
	stormChanges = flag.Int("changes", 200, "how many changes the storm makes")
)

// writes counts the bytes that a leader writes, and fails some writes before or after they are done.
type writes struct {
	bytes, made atomic.Int64
	failing     atomic.Bool
}

type roundTrip func(*http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (w *writes) around(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTrip(func(r *http.Request) (*http.Response, error) {
			w.bytes.Add(r.ContentLength)
			if r.Method == http.MethodGet || !w.failing.Load() || w.made.Add(1)%7 != 0 {
				return next.RoundTrip(r)
			}
			if w.made.Load()%2 == 0 {
				if response, err := next.RoundTrip(r); err == nil {
					_ = response.Body.Close()
				}
			}
			return nil, errors.New("the answer was lost")
		})
	})
	return config
}

// company is a hub that places many ConfigMaps in one real cluster.
type company struct {
	*hub
	member     client.Client
	agent      applier.Config
	stopLeader func()
	leave      func() applier.Seen
}

const many = 450

func TestManyTemplates(t *testing.T) {
	exhaustive.Only(t)
	c := &company{hub: newHub(t), agent: applier.Config{RESTConfig: kubeapi.Start(t)}}
	c.handOver = 100 * time.Millisecond
	var err error
	if c.member, err = client.New(c.agent.RESTConfig, client.Options{Scheme: c.client.Scheme()}); err != nil {
		t.Fatal(err)
	}
	c.cluster("n1", "north")
	c.decidedByAReleasedHub()
	c.changesCostTheirOwnSize()
	c.completesEveryTombstoneOfAnObject()
	c.storm(rand.New(rand.NewPCG(*stormSeed, 0)))

	c.remove(ledger())
	c.within("slices and objects go with the placement", func() (bool, any) {
		stored := &v1alpha1.PlacementSliceList{}
		err := c.client.List(t.Context(), stored)
		return err == nil && len(stored.Items)+len(c.contents(c.member, "app=ledger")) == 0, len(stored.Items)
	})
}

func numbered(i int) *corev1.ConfigMap { return settings(fmt.Sprint("c-", i)) }

// decidedByAReleasedHub begins with a status that lists all templates, one of which has gone since.
func (c *company) decidedByAReleasedHub() {
	p := ledger()
	p.Finalizers = []string{v1alpha1.FinalizerPlaced}
	c.create(p)
	p.Status = v1alpha1.PlacementStatus{Revision: 2, Decisions: []v1alpha1.PlacementDecision{{Cluster: "n1"}}}
	for i := range many + 1 {
		ref := v1alpha1.TemplateReference{APIVersion: "v1", Kind: "ConfigMap", Namespace: "pay", Name: numbered(i).Name}
		if p.Status.Placed = append(p.Status.Placed, v1alpha1.PlacedTemplate{TemplateReference: ref}); i < many {
			c.create(numbered(i))
		}
	}
	c.must(c.client.Status().Update(c.t.Context(), p))
	c.stopLeader = c.start()
	c.tombstones(fmt.Sprintf("c-%d@n1", many))
	c.leave = c.join("n1", applier.Seen{}, c.agent)
	c.converges()
	if s := c.placement("ledger").Status; len(s.Placed) != v1alpha1.SliceSize || s.Templates != many {
		c.t.Errorf("the status lists %d of %d templates", len(s.Placed), s.Templates)
	}
}

// C33: one page of entries has 15 KB. The whole state has 250 KB, and all entries have 70 KB.
func (c *company) changesCostTheirOwnSize() {
	for name, change := range map[string]func(){
		"a change":       func() { c.patch(numbered(300), `{"data":{"k":"changed"}}`) },
		"a new template": func() { c.create(settings("new")) },
		"a deletion":     func() { c.remove(numbered(301)) },
		"a new leader":   func() { c.stopLeader(); c.stopLeader = c.start() },
	} {
		line, stored := c.line.Load(), c.writes.bytes.Load()
		change()
		c.converges()
		if line, stored = c.line.Load()-line, c.writes.bytes.Load()-stored; line > 2_000 || stored > 65_000 {
			c.t.Errorf("%s took %d bytes on the line, and %d in the store", name, line, stored)
		}
	}
}

// Two placements can each request the deletion of one object if a handover between them was interrupted.
func (c *company) completesEveryTombstoneOfAnObject() {
	seen := c.leave()
	for i, age := range []int64{0, 0, 1} {
		c.create(&v1alpha1.Tombstone{
			ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: fmt.Sprint("repeated-", i)},
			Spec: v1alpha1.TombstoneSpec{
				Object:   v1alpha1.TemplateReference{APIVersion: "v1", Kind: "ConfigMap", Namespace: "pay", Name: "repeated"},
				Clusters: []string{"n1"}, Reason: "the template was deleted", Placement: "pay/ledger", Revision: seen.Revision - age,
			},
		})
	}
	c.leave = c.join("n1", seen, c.agent)
	c.converges()
}

// storm changes templates of two placements while writes fail, leaders die and the agent restarts.
// Each template must arrive, each object without one must go, and no other object may be made anew.
func (c *company) storm(random *rand.Rand) {
	other := ledger()
	other.Name, other.Spec.Resources = "other", other.Spec.Resources[1:]
	other.Spec.Resources[0].LabelSelector.MatchLabels["app"] = "other"
	c.create(other)
	c.scheduled("other", "NothingSelected")
	before := c.objects(c.member, "app")
	c.writes.failing.Store(true)
	for step := range *stormChanges {
		one := numbered(23 * random.IntN(20)) // of every page
		switch dice := random.IntN(40); {
		case dice == 0:
			c.stopLeader()
			c.stopLeader = c.start()
		case dice == 1:
			c.leave = c.join("n1", c.leave(), c.agent)
		case dice == 2:
			c.converges()
		case dice < 8:
			c.remove(one)
			delete(before, one.Name)
		case dice < 20:
			c.must(client.IgnoreAlreadyExists(c.client.Create(c.t.Context(), one)))
		case dice < 30:
			c.patch(one, fmt.Sprintf(`{"metadata":{"labels":{"app":%q}}}`, []string{"ledger", "other"}[random.IntN(2)]))
		default:
			c.patch(one, fmt.Sprintf(`{"data":{"k":"%d"}}`, step))
		}
	}
	c.writes.failing.Store(false)
	c.converges()
	after := c.objects(c.member, "app")
	for name, object := range before {
		if after[name].UID != object.UID {
			c.t.Errorf("seed %d: %s was made anew, though its template was always placed", *stormSeed, name)
		}
	}
}

func (c *company) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *company) remove(object client.Object) {
	c.must(client.IgnoreNotFound(c.client.Delete(c.t.Context(), object)))
}

func (c *company) patch(object client.Object, patch string) {
	c.must(client.IgnoreNotFound(c.client.Patch(c.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch)))))
}

func (c *company) objects(at client.Client, selector string) map[string]corev1.ConfigMap {
	list, found := &corev1.ConfigMapList{}, map[string]corev1.ConfigMap{}
	c.must(at.List(c.t.Context(), list, &client.ListOptions{Namespace: "pay", Raw: &metav1.ListOptions{LabelSelector: selector}}))
	for _, one := range list.Items {
		found[one.Name] = one
	}
	return found
}

// contents are equal for templates and their objects.
func (c *company) contents(at client.Client, selector string) sets.Set[string] {
	found := sets.New[string]()
	for name, one := range c.objects(at, selector) {
		found.Insert(fmt.Sprintln(name, one.Data, one.Labels["app"], cmp.Or(one.Annotations[v1alpha1.AnnotationTemplateUID], string(one.UID))))
	}
	return found
}

// converges waits until the cluster has the templates, and the hub knows it.
func (c *company) converges() {
	c.t.Helper()
	templates, ledgers := c.contents(c.client, "app"), c.objects(c.client, "app=ledger")
	var versions render.Versions
	for _, one := range ledgers {
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&one)
		versions.Toggle(&unstructured.Unstructured{Object: fields})
	}
	c.within("the placement counts all as applied", func() (bool, any) {
		s := c.placement("ledger").Status
		return s.Digest == versions.String() && int(s.Templates) == len(ledgers) && s.Clusters[0].Applied == s.Templates, s.Clusters
	})
	c.within("the cluster has what the hub has", func() (bool, any) {
		differing := templates.SymmetricDifference(c.contents(c.member, "app"))
		return len(differing) == 0, differing
	})
	c.tombstones()
}
