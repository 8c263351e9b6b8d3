package access

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/test/exhaustive"
)

var (
	cases = flag.Int("cases", exhaustive.Choose(3, 8), "how many users with random permissions write random manifests")
	first = flag.Uint64("first", 1, "the seed of the first of them")
)

// nobodyDoesMore gives a person random rights in a namespace of the hub, and the same rights in
// each cluster that they may use and that has lent the namespace. After each of their random writes
// to the hub, the clusters themselves are asked whether that person could have made what changed there.
func (f *fleet) nobodyDoesMore(t *testing.T) {
	changes, excesses := f.playAll(t, "judged", *first, *cases)
	t.Logf("%d people made %d changes in clusters", *cases, changes)
	if changes == 0 || len(excesses) > 0 {
		t.Errorf("of %d changes, these were more than their person may:\n%s", changes, strings.Join(excesses, "\n"))
	}
	if !exhaustive.Enabled() {
		return // The rest only proves that the check can fail.
	}
	f.enforce(t, false)
	defer f.enforce(t, true)
	if _, excesses = f.playAll(t, "unjudged", 1, 4); len(excesses) == 0 {
		t.Error("the check finds nothing in a hub that does not enforce the rules")
	}
}

func (f *fleet) playAll(t *testing.T, name string, first uint64, n int) (changes int, excesses []string) {
	plays := make([]*play, n)
	for i := range plays {
		seed := first + uint64(i)
		plays[i] = &play{fleet: f, Rand: rand.New(rand.NewPCG(seed, 0)), name: fmt.Sprint(name, "-", seed)}
	}
	for together := range slices.Chunk(plays, 16) {
		for _, p := range together {
			p.giveRights(t)
		}
		for _, server := range []*actor{f.root, f.north, f.south} {
			server.rightsHold(t)
		}
		var playing sync.WaitGroup
		for _, p := range together {
			playing.Go(func() { t.Run(p.name, p.run) })
		}
		playing.Wait()
	}
	for _, p := range plays {
		changes, excesses = changes+p.changes, append(excesses, p.excesses...)
	}
	return changes, excesses
}

// play is one person in one namespace, both of its name.
type play struct {
	*fleet
	*rand.Rand
	name     string
	changes  int
	excesses []string
}

func (p *play) pick(of ...string) string { return of[p.IntN(len(of))] }
func (p *play) mostly() bool             { return p.IntN(6) > 0 }

func (p *play) giveRights(t *testing.T) {
	var rules []string
	for _, s := range templates {
		verbs := slices.DeleteFunc([]string{"get", "create", "patch", "delete"}, func(string) bool { return !p.mostly() })
		rules = append(rules, fmt.Sprintf("{apiGroups: ['*'], resources: [%s], verbs: [list, %s]}", s.resource(), strings.Join(verbs, ", ")))
	}
	level := "pod-security.kubernetes.io/enforce: " + p.pick("baseline", "baseline", "privileged")
	inHub := append(slices.Clone(rules), "{apiGroups: [tripod.dev], resources: [placements], verbs: ['*']}")
	for i, cluster := range []*actor{p.north, p.south} {
		usable, lent := p.IntN(4) > 0, p.mostly()
		cluster.creates(t, manifest("Namespace "+p.name, "", fmt.Sprintf("labels: {%s, tripod.dev/hub-namespace: '%t'}", level, lent)),
			manifest("Role "+p.name+"/local", "rules: [{apiGroups: ['*'], resources: ['*'], verbs: ['*']}]"))
		if usable {
			inHub = append(inHub, toUse(p.members[i].name))
		}
		if usable && lent {
			cluster.creates(t, grant(p.name, p.name, rules...)...)
		}
	}
	p.root.creates(t, manifest("Namespace "+p.name, "", "labels: {"+level+"}"), manifest("Role "+p.name+"/local", ""))
	p.root.creates(t, grant(p.name, p.name, inHub...)...)
}

// run has the administrator write, too, so that the person meets what they could not have made.
func (p *play) run(t *testing.T) {
	person, kinds := p.person(t, p.name), []string{"Deployment", p.pick("ConfigMap", "Secret", "RoleBinding")}
	before := p.settled(t, kinds)
	for step := range 24 {
		a := person
		if step < 4 || !p.mostly() {
			a = p.root
		}
		did, err := p.write(t.Context(), a, p.pick(kinds...))
		if apierrors.IsInternalError(err) {
			t.Errorf("%s: %v", did, err)
		}
		if err != nil {
			continue
		}
		after := p.settled(t, kinds)
		for object := range sets.KeySet(before).Union(sets.KeySet(after)) {
			if a != person || before[object] == after[object] {
				continue
			}
			p.changes++
			if err := p.directly(t.Context(), object, before[object], after[object]); err != nil {
				p.excesses = append(p.excesses, fmt.Sprintf("%s, step %d, %s: %v", p.name, step, did, err))
			}
		}
		before = after
	}
}

// write makes, changes or deletes a template of a kind, or the one placement of that kind.
func (p *play) write(ctx context.Context, a *actor, kind string) (did string, err error) {
	name, change := kind+" "+p.name+"/"+p.pick("a", "b"), fmt.Sprintf("labels: {tripod.dev/place: '%t', v: v%d}", p.mostly(), p.IntN(1000))
	body := map[string]string{
		"Deployment": workload(p.pick("volumes: []", "volumes: []", hostPath)),
		"RoleBinding": p.pick(binds("ClusterRole", "cluster-admin", "friend"), binds("Role", "local", "friend"),
			binds("ClusterRole", "system:public-info-viewer", "friend")),
	}[kind]
	if p.IntN(5) < 2 {
		name = "Placement " + p.name + "/" + strings.ToLower(kind)
		override := p.pick("overrides: []", asRoot, overriding("Deployment", "/spec/template/spec/hostPID", "true"), overriding(kind, "/metadata/labels/o", "p"))
		body = placing(kind, p.pick("", "", "", "a"), "clusters: {names: ["+p.pick("", "", "north-1", "south-1")+"]}", override)
		body = strings.Replace(body, "labelSelector: {}", "labelSelector: {matchLabels: {tripod.dev/place: 'true'}}", 1)
	}
	text, deletes := manifest(name, body, change), !p.mostly()
	switch _, err := p.root.read(ctx, name); {
	case err != nil:
		return "create " + text, a.create(ctx, text)
	case deletes:
		return "delete " + name, a.delete(ctx, name)
	}
	return "patch " + text, a.patch(ctx, name, text)
}

// placed is an object in a cluster.
type placed struct {
	cluster *actor
	name    string
}

// directly has the person try in the cluster what has happened to an object there.
func (p *play) directly(ctx context.Context, object placed, before, after string) error {
	person := object.cluster.as(p.name).onTrial()
	var err error
	switch {
	case after == "":
		return client.IgnoreNotFound(person.delete(ctx, object.name))
	case before == "":
		err = client.IgnoreAlreadyExists(person.create(ctx, after))
	default:
		err = person.patch(ctx, object.name, after)
	}
	_, content := person.at(after)
	if pod, has, _ := unstructured.NestedMap(content.Object, "spec", "template", "spec"); has && err == nil {
		spec, _ := json.Marshal(pod)
		err = object.cluster.onTrial().create(ctx, manifest("Pod "+p.name+"/pod", "spec: "+string(spec)))
	}
	return err
}

// settled returns the manifests of what is placed, once the clusters have followed the hub.
func (p *play) settled(t *testing.T, kinds []string) map[placed]string {
	eventually(t, "the clusters have followed", p.followed)
	all := map[placed]string{}
	for _, cluster := range []*actor{p.north, p.south} {
		for _, kind := range kinds {
			objects, _ := cluster.at(manifest(kind+" "+p.name+"/", ""))
			list, err := objects.List(t.Context(), metav1.ListOptions{LabelSelector: v1alpha1.LabelManagedBy})
			must(t, err)
			for _, o := range list.Items {
				o.Object["metadata"] = map[string]any{"name": o.GetName(), "namespace": p.name, "labels": o.GetLabels()}
				text, _ := o.MarshalJSON()
				all[placed{cluster, kind + " " + p.name + "/" + o.GetName()}] = string(text)
			}
		}
	}
	return all
}

// followed fails until each placement is decided for its templates of now, each object is in its
// clusters as it is rendered or is refused there, and no tombstone is left.
func (p *play) followed(ctx context.Context) error {
	var placements v1alpha1.PlacementList
	if err := p.hub.client.List(ctx, &placements, client.InNamespace(p.name)); err != nil {
		return err
	}
	for _, one := range placements.Items {
		objects, _ := p.root.at(manifest(one.Spec.Resources[0].Kind+" "+p.name+"/", ""))
		list, err := objects.List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var selected []*unstructured.Unstructured
		for _, template := range list.Items {
			if matches, _ := placement.Matches(&one, &template); matches {
				selected = append(selected, &template)
			}
		}
		var digest render.Versions
		for _, template := range selected {
			digest.Toggle(template)
		}
		if one.DeletionTimestamp != nil || one.Status.ObservedGeneration != one.Generation || digest.String() != one.Status.Digest {
			return fmt.Errorf("placement %s is not decided", one.Name)
		}
		for _, c := range one.Status.Clusters {
			for _, template := range selected {
				refusal := regexp.MustCompile(`\b` + template.GetName() +
					`[:,] (the agent may not change this object|but an override cannot change|the role binding refers to)`)
				there, _ := map[string]*actor{"north-1": p.north, "south-1": p.south}[c.Cluster].read(ctx, template.GetKind()+" "+p.name+"/"+template.GetName())
				entry := one.Status.Placed[slices.IndexFunc(one.Status.Placed, func(e v1alpha1.PlacedTemplate) bool { return e.Name == template.GetName() })]
				current := strings.Contains(there, fmt.Sprintf(`revision":"%d"`, one.Status.RevisionOf(entry, c.Cluster))) &&
					strings.Contains(there, fmt.Sprintf(`-digest":"%x"`, render.Content(template)))
				if !current && !slices.ContainsFunc(c.Failures, refusal.MatchString) {
					return fmt.Errorf("%s has not reached %+v", template.GetName(), c)
				}
			}
		}
	}
	if tombstones, err := p.root.read(ctx, "Tombstone tripod-system/"); err != nil || strings.Contains(tombstones, p.name+"/") {
		return errors.Join(err, errors.New("a tombstone is left"))
	}
	return nil
}
