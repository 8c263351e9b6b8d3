package claims

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/traits"
)

const (
	// admissionPolicy names the ValidatingAdmissionPolicy in the agent's manifest, and its binding.
	admissionPolicy = "tripod-agent-volumes"
	// keyBlocked is a namespace's annotation that lists the claims for which the policy rejects new pods, and the label that
	// selects such namespaces. A mark on the claims themselves would miss a claim that is created later.
	keyBlocked = "tripod.dev/blocked-claims"
)

// Unblock reverses Detach, so that the API server accepts pods on the claims.
func (s Set) Unblock(ctx context.Context) error {
	if err := s.awaitScaledDown(ctx); err != nil {
		return err
	}
	return s.updateBlocked(ctx, sets.Set[string].Delete)
}

func blockedIn(namespace *corev1.Namespace) sets.Set[string] {
	return sets.New(strings.Fields(namespace.Annotations[keyBlocked])...)
}

// updateBlocked inserts or deletes the claims in the namespace's list, which other datasets also use.
func (s Set) updateBlocked(ctx context.Context, change func(sets.Set[string], ...string) sets.Set[string]) error {
	if len(s.Names) == 0 {
		return nil
	}
	api := s.cluster.Core.Namespaces()
	err := Await(ctx, func() (string, error) {
		namespace, err := api.Get(ctx, s.namespace, metav1.GetOptions{})
		if err != nil {
			return "", err
		}
		list := strings.Join(sets.List(change(blockedIn(namespace), s.Names...)), " ")
		if list == namespace.Annotations[keyBlocked] && (list == "" || namespace.Labels[keyBlocked] == "true") {
			return "", nil
		}
		var label, annotation any // null removes the key
		if list != "" {
			label, annotation = "true", list
		}
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": namespace.ResourceVersion,
			"labels": map[string]any{keyBlocked: label}, "annotations": map[string]any{keyBlocked: annotation}}})
		if err == nil {
			_, err = api.Patch(ctx, s.namespace, types.MergePatchType, patch, metav1.PatchOptions{})
		}
		return "", err
	})
	if err != nil {
		return fmt.Errorf("cannot update the annotation %s of namespace %s: %w", keyBlocked, s.namespace, err)
	}
	return nil
}

// ObserveDetached adds to a standby's observation whether pods are kept off its claims. It reports the state Stopped if another
// Detach is needed, which makes the hub call Resync.
func (s Set) ObserveDetached(ctx context.Context, o *driver.Observation) {
	if len(s.Names) == 0 {
		return
	}
	if err := s.checkDetached(ctx); err != nil {
		o.State, o.Message = driver.StateStopped, err.Error()
	}
	policy := s.cluster.CheckAdmissionPolicy(ctx, admissionPolicy, "a pod in this cluster could corrupt the shared volumes")
	o.Checks = append(slices.Clip(o.Checks), policy, s.checkDoubleMount(ctx))
}

// CheckAdmissionPolicy checks that a ValidatingAdmissionPolicy of the agent's manifest and its binding exist. hazard says what the
// policy prevents.
func (c *Cluster) CheckAdmissionPolicy(ctx context.Context, name, hazard string) driver.Check {
	check := driver.Check{Name: traits.AdmissionPolicyCheck}
	for _, resource := range []string{"validatingadmissionpolicies", "validatingadmissionpolicybindings"} {
		if _, err := c.Objects.Resource(admissionv1.SchemeGroupVersion.WithResource(resource)).Get(ctx, name, metav1.GetOptions{}); err != nil {
			check.Problem = fmt.Sprintf("%s, because the agent cannot find the admission policy that prevents it (%v). Apply the agent's current manifest", hazard, err)
		}
	}
	return check
}

func (s Set) checkDetached(ctx context.Context) error {
	namespace, err := s.cluster.Core.Namespaces().Get(ctx, s.namespace, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("cannot read namespace %s: %w", s.namespace, err)
	}
	if namespace.Labels[keyBlocked] != "true" || !blockedIn(namespace).HasAll(s.Names...) {
		return fmt.Errorf("namespace %s does not block pods on the dataset's claims. Check that nothing removes its label or annotation %s", s.namespace, keyBlocked)
	}
	_, err = s.Unused(ctx)
	return err
}
