package arrive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

type object = unstructured.Unstructured

var (
	// bookkeeping is all that a comparison leaves out: the notes of servers, controllers, kubectl and Tripod.
	bookkeeping = regexp.MustCompile(`^\.status\b|^\.metadata\.(uid|resourceVersion|generation|creationTimestamp|managedFields)\b|` +
		`^\.metadata\.(labels|annotations)\.tripod\.dev/|^\.metadata\.labels\.(batch.kubernetes.io/)?controller-uid$|` +
		`^\.metadata\.annotations\.(kubectl.kubernetes.io/last-applied-configuration|deployment.kubernetes.io/revision|deprecated.daemonset.template.generation)$`)
	// byChance are the values that a server chooses unless they are written.
	byChance = regexp.MustCompile(`^\.spec\.(clusterIP|clusterIPs\[\d]|healthCheckNodePort|ports\[\d+]\.nodePort)$`)
)

func title(o *object) string { return o.GetKind() + "/" + o.GetName() }

// leavesOf maps the path of each scalar and of each empty map or list to its value.
func leavesOf(o *object) map[string]any {
	leaves := map[string]any{}
	rewrite(o.Object, "", func(path string, value any) any {
		leaves[path] = value
		return value
	})
	return leaves
}

// comparedFields are those of an object that a server holds for the written one.
func comparedFields(held, written *object) map[string]string {
	fields, wrote := map[string]string{}, leavesOf(written)
	for path, value := range leavesOf(held) {
		switch {
		case bookkeeping.MatchString(path):
		case byChance.MatchString(path) && slices.Contains([]any{nil, "", int64(0)}, wrote[path]) && value != "None":
			fields[path] = "chosen by the server"
		default:
			fields[path] = strings.ReplaceAll(fmt.Sprintf("%#v", value), string(held.GetUID()), "UID")
		}
	}
	return fields
}

// differences of two clusters' objects; nil is an object that is not there.
func differences(written, direct, placed *object) (found []string) {
	switch {
	case direct == nil && placed == nil:
		return nil
	case direct == nil:
		return []string{"has stayed"}
	case placed == nil:
		return []string{"has not arrived"}
	}
	want, got := comparedFields(direct, written), comparedFields(placed, written)
	for _, path := range slices.Sorted(maps.Keys(sets.KeySet(want).Union(sets.KeySet(got)))) {
		if want[path] != got[path] {
			found = append(found, fmt.Sprintf("%s: directly %.80s, placed %.80s", path, cmp.Or(want[path], "absent"), cmp.Or(got[path], "absent")))
		}
	}
	return found
}

// holds returns the server's object of that kind and name, or nil.
func (s *server) holds(t *testing.T, like *object) *object {
	held := &object{}
	held.SetGroupVersionKind(like.GroupVersionKind())
	err := s.Get(t.Context(), client.ObjectKeyFromObject(like), held)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil
	}
	must(t, err)
	return held
}

// compare waits until north holds the objects as south does. It returns the differences that
// outlast the patience, by the objects' titles.
func (f *fleet) compare(t *testing.T, objects []*object) map[string]string {
	found, open := map[string]string{}, slices.Clone(objects)
	_ = wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, *patience, false, func(context.Context) (bool, error) {
		clear(found)
		open = slices.DeleteFunc(open, func(o *object) bool {
			differ := differences(o, f.south.holds(t, o), f.north.holds(t, o))
			if len(differ) > 0 {
				found[title(o)] = strings.Join(differ, "; ")
			}
			return len(differ) == 0
		})
		return len(open) == 0, nil
	})
	return found
}

// complaints are the messages of a namespace's placements about objects that are not applied.
func (f *fleet) complaints(t *testing.T, namespace string) (text string) {
	var placements v1alpha1.PlacementList
	must(t, f.hub.List(t.Context(), &placements, client.InNamespace(namespace)))
	for _, p := range placements.Items {
		for _, c := range p.Status.Conditions {
			if c.Type != "Healthy" && (c.Status == "True") != (c.Type == "Scheduled" || c.Type == "Applied") {
				text += fmt.Sprintf(" (%s=%s: %s)", c.Type, c.Status, c.Message)
			}
		}
	}
	return text
}

func TestTheComparisonFindsPlantedDifferences(t *testing.T) {
	parse := func(text string) *object {
		o := &object{}
		must(t, yaml.Unmarshal([]byte("{kind: Service, "+text+"}"), o))
		o.SetUID("a-uid")
		return o
	}
	for name, c := range map[string]struct {
		written, direct, placed string
		want                    int
	}{
		"a port by chance": {"", "spec: {ports: [{nodePort: 1}]}", "spec: {ports: [{nodePort: 2}]}", 0},
		"a written port":   {"spec: {ports: [{nodePort: 1}]}", "spec: {ports: [{nodePort: 1}]}", "spec: {ports: [{nodePort: 2}]}", 1},
		"no address":       {"", "spec: {clusterIP: a}", "spec: {clusterIP: None}", 1},
		"labels":           {"", "", "metadata: {labels: {tripod.dev/fleet: a, app: b}}", 1},
		"a lost empty map": {"", "spec: {a: 1, selector: {}}", "spec: {a: 1}", 1},
		"a number as text": {"", "spec: {a: 1}", "spec: {a: '1'}", 1},
	} {
		if got := differences(parse(c.written), parse(c.direct), parse(c.placed)); len(got) != c.want {
			t.Errorf("%s: %q, want %d differences", name, got, c.want)
		}
	}
}
