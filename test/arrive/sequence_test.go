package arrive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// sequence takes the objects of one file through their life, directly and through the hub.
type sequence struct {
	*fleet
	path, namespace string
	// objects have no verdict yet.
	objects []*object
	results *tally
}

func (s *sequence) play(t *testing.T) {
	defer func() {
		for _, o := range s.objects {
			s.judge(o, differs, "the sequence broke off with the error above")
		}
	}()
	s.namespace = s.newNamespace(t)
	s.south.hasNamespace(t, s.namespace)
	s.admit(t)
	s.supplyRoles(t)
	taken := slices.Clone(s.objects)
	asWritten := func(o *object) *object { return o }
	s.applyBothWays(t, "apply", asWritten)
	s.applyBothWays(t, "change fields", func(o *object) *object { return s.south.changed(t, o, another) })
	s.applyBothWays(t, "change back", asWritten)
	s.applyBothWays(t, "drop fields", func(o *object) *object { return s.south.changed(t, o, nothing) })
	s.deleteBothWays(t, s.objects)
	s.applyBothWays(t, "apply again", asWritten)
	s.deleteBothWays(t, taken)
	must(t, s.hub.DeleteAllOf(t.Context(), &v1alpha1.Placement{}, client.InNamespace(s.namespace)))
	for _, o := range s.objects {
		if o.GetKind() == "Job" && len(o.GetLabels()) == 0 {
			s.judge(o, intended, "lacks the label controller-uid, which its pods have: Kubernetes gives it only to a Job without labels, and a placed Job has Tripod's")
		} else {
			s.judge(o, equal, "")
		}
	}
}

// judge gives an object its verdict, which ends its sequence.
func (s *sequence) judge(o *object, v verdict, why string) {
	s.results.add(o.GetKind(), v, fmt.Sprintf("%s, %s: %s", s.path, title(o), why))
	s.objects = slices.DeleteFunc(slices.Clone(s.objects), func(other *object) bool { return other == o })
}

// admit keeps the objects that a cluster takes.
func (s *sequence) admit(t *testing.T) {
	for _, o := range s.objects {
		o.SetNamespace("")
		if namespaced, _ := s.south.IsObjectNamespaced(o); namespaced {
			o.SetNamespace(s.namespace)
		}
		if why := untried(o); why != "" {
			s.judge(o, notCounted, why)
		} else if err := s.south.apply(t, o, client.DryRunAll); err != nil {
			s.judge(o, notCounted, "a cluster refuses it: "+err.Error())
		} else if s.south.holds(t, o) != nil {
			s.judge(o, notCounted, "the cluster has an object of that name already")
		} else if why := intendedDifference(o); why != "" {
			s.judge(o, intended, why)
		} else if err := s.south.establish(t, o); err != nil {
			s.judge(o, notCounted, "a cluster refuses it: "+err.Error())
		}
	}
}

// supplyRoles gives north the roles that the file binds and does not bring, with the label by which
// a cluster's people let placed bindings name a role. An agent applies no binding without its role.
func (s *sequence) supplyRoles(t *testing.T) {
	for _, o := range s.objects {
		ref, binds := o.Object["roleRef"].(map[string]any)
		role := &object{Object: map[string]any{"apiVersion": o.GetAPIVersion(), "kind": ref["kind"], "metadata": map[string]any{"name": ref["name"]}}}
		if !binds || slices.ContainsFunc(s.objects, func(other *object) bool { return title(other) == title(role) }) {
			continue
		}
		if role.GetKind() == "Role" {
			role.SetNamespace(s.namespace)
			lent := map[string]string{v1alpha1.LabelHubNamespace: "true"}
			must(t, client.IgnoreAlreadyExists(s.north.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace, Labels: lent}})))
		}
		if s.north.holds(t, role) == nil {
			t.Cleanup(func() { must(t, s.north.Delete(context.Background(), role)) })
		}
		role.SetLabels(map[string]string{v1alpha1.LabelPlace: "true"})
		must(t, s.north.apply(t, role))
	}
}

func untried(o *object) string {
	if o.GetKind() == "Namespace" {
		return "each file is tried in a new namespace"
	}
	for path, value := range leavesOf(o) {
		if strings.HasSuffix(path, ".clientConfig.url") {
			return fmt.Sprint("the servers of this test would call ", value)
		}
	}
	return ""
}

// intendedDifference is the reason why Tripod does not place an object, if it has one.
func intendedDifference(o *object) string {
	if o.GetKind() == "Secret" && o.Object["type"] == "kubernetes.io/service-account-token" {
		return "a service account's token is good for one cluster only, so each cluster makes its own"
	}
	return ""
}

// establish applies an object, and waits until the kind that it defines is served.
func (s *server) establish(t *testing.T, o *object) error {
	err := s.apply(t, o)
	if err == nil && o.GetKind() == "CustomResourceDefinition" {
		s.shows(t, "kubectl api-resources -o name", o.GetName())
	}
	return err
}

func (s *sequence) applyBothWays(t *testing.T, step string, version func(*object) *object) {
	var written []*object
	for _, o := range s.objects {
		next := version(o)
		if err := s.south.establish(t, next); err != nil {
			t.Logf("%s: %s is left out, because a cluster refuses it: %v", title(o), step, err)
		} else if err := s.hub.establish(t, next); err != nil {
			s.judge(o, differs, step+": the hub refuses it: "+err.Error())
		} else {
			written = append(written, next)
		}
	}
	s.place(t)
	s.check(t, step, written)
}

// place makes the placements unless they are there.
func (s *sequence) place(t *testing.T) {
	const mostSelectors = 128
	for i, objects := range slices.Collect(slices.Chunk(s.objects, mostSelectors)) {
		p := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: fmt.Sprint("file-", i)}}
		p.Spec.Clusters.Names, p.Spec.WhenRemoved = []string{s.north.name}, v1alpha1.WhenRemovedDeleteAll
		if s.hub.Get(t.Context(), client.ObjectKeyFromObject(p), &v1alpha1.Placement{}) == nil {
			continue
		}
		for _, o := range objects {
			p.Spec.Resources = append(p.Spec.Resources, v1alpha1.ResourceSelector{APIVersion: o.GetAPIVersion(), Kind: o.GetKind(), Name: o.GetName()})
		}
		if err := s.hub.Create(t.Context(), p); err != nil {
			for _, o := range objects {
				s.judge(o, differs, "the hub refuses its placement: "+err.Error())
			}
		}
	}
}

func (s *sequence) deleteBothWays(t *testing.T, objects []*object) {
	for _, o := range slices.Backward(objects) {
		s.south.remove(t, o)
		s.hub.remove(t, o)
	}
	s.check(t, "delete", slices.DeleteFunc(slices.Clone(s.objects), markedToStay))
}

func markedToStay(o *object) bool {
	mark, _ := v1alpha1.RetentionOf(o.GetAnnotations())
	return mark == "Keep"
}

// remove deletes an object as kubectl does, and waits until it is gone.
func (s *server) remove(t *testing.T, o *object) {
	eventually(t, "delete in "+s.name, func() error {
		if s.holds(t, o) == nil {
			return nil
		}
		must(t, client.IgnoreNotFound(s.Delete(t.Context(), o.DeepCopy(), client.PropagationPolicy(metav1.DeletePropagationBackground))))
		return fmt.Errorf("%s is there", title(o))
	})
}

func (s *sequence) check(t *testing.T, step string, written []*object) {
	found := s.compare(t, written)
	for _, o := range s.objects {
		if difference, ok := found[title(o)]; ok {
			s.judge(o, differs, step+": "+difference+s.complaints(t, s.namespace))
		}
	}
}
