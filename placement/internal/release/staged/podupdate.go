package staged

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// annotationCandidateDigest identifies the pod template of a workload's canary while an ImagePolicy applies.
const annotationCandidateDigest = "tripod.dev/candidate-digest"

// PodUpdate returns the desired state of a staged object's pods, or nil unless the manifest is a managed workload.
// It fails with ErrNotLoaded.
//
// An image approval changes the candidate without a new decision. delta.Hash cannot cover the candidate, because older
// agents must compute the same hash, so PodUpdate adds the candidate's digest to the manifest.
func PodUpdate(c *catalog.Catalog, p *v1alpha1.Placement, cluster placement.Cluster, manifest *unstructured.Unstructured) (*agentv1.PodUpdate, error) {
	status := p.Status.Release
	if status.Pods == nil || !workload.Managed(manifest) {
		return nil, nil
	}
	id := catalog.IDOf(placement.ReferenceOf(manifest))
	policy := encode(policyOf(id, status.Pods, status.Workloads))
	if retained := c.RetainedBy(status, cluster.Name, id); retained != nil {
		return &agentv1.PodUpdate{Policy: policy, Retire: retained.State == v1alpha1.RetainedDraining}, nil
	}
	base, candidate := status.AssignedTo(cluster.Name), status.CandidateIn(cluster.Name)
	target := base
	if candidate != nil {
		target = candidate.Revision
	}
	change, err := LoadChange(c, p, cluster, base, target)
	if err != nil {
		return nil, err
	}
	gate := c.ImageGate(p)
	change.To.target.PinImages = gate.Pin
	update := change.podUpdate(manifest, candidate, p.Status.Basis.Since[cluster.Name])
	update.Policy = policy
	if len(gate.Policies) > 0 && update.CandidateTemplate != nil {
		digest := fmt.Sprintf("%.8x", sha256.Sum256(update.CandidateTemplate))
		manifest.SetAnnotations(labels.Merge(manifest.GetAnnotations(), labels.Set{annotationCandidateDigest: digest}))
	}
	return update, nil
}

// policyOf returns the policy for one workload.
func policyOf(id delta.ID, pods *v1alpha1.PodUpdatePolicy, workloads []v1alpha1.WorkloadUpdatePolicy) v1alpha1.PodUpdatePolicy {
	policy := *pods
	for _, w := range workloads {
		if w.Kind == id.Kind && w.Name == id.Name {
			policy.MinAvailablePercent = &w.MinAvailablePercent
		}
	}
	return policy
}

// podUpdate omits a candidate that cannot be rendered, so that the base can still be scaled.
func (c Change) podUpdate(base *unstructured.Unstructured, candidate *v1alpha1.CandidateRevision, stamp int64) *agentv1.PodUpdate {
	update, dependencies := &agentv1.PodUpdate{}, c.From.dependenciesOf(base)
	for _, service := range c.From.servicesOf(base) {
		dependencies = append(dependencies, workload.Reference{Kind: service.Kind, Name: service.Name})
	}
	if candidate != nil {
		if next := c.To.Manifest(catalog.IDOf(placement.ReferenceOf(base))); changesPods(base, next) {
			update.ConfigCopies = c.copyConfig(next)
			update.Candidate, update.CandidateTemplate = encode(candidate), encode(workload.PodTemplate(next))
			dependencies = append(dependencies, c.To.dependenciesOf(next)...)
		}
	}
	for _, ref := range workload.Sorted(dependencies) {
		update.Dependencies = append(update.Dependencies, &agentv1.PodDependency{Kind: ref.Kind, Name: ref.Name, Revision: stamp})
	}
	return update
}

// copyConfig returns copies of the changed ConfigMaps and Secrets that both revisions contain, and makes the manifest use them.
func (c Change) copyConfig(manifest *unstructured.Unstructured) (copies [][]byte) {
	for _, ref := range c.changedConfig(manifest) {
		id := c.To.idOf(ref)
		config := c.To.Manifest(id)
		if config == nil || c.From.template(id) == nil {
			continue
		}
		const maxPrefix = 242 // A name has at most 253 characters.
		hash := sha256.Sum256(encode([]string{manifest.GetKind(), manifest.GetName(), ref.Name, c.To.Digest}))
		name := fmt.Sprintf("%s-%.5x", strings.TrimRight(ref.Name[:min(len(ref.Name), maxPrefix)], "."), hash)
		config.Object["metadata"] = map[string]any{"namespace": id.Namespace, "name": name}
		workload.Rename(manifest, ref, name)
		copies = append(copies, encode(config.Object))
	}
	return copies
}

func encode(value any) []byte {
	text, _ := json.Marshal(value) // all values were read from JSON
	return text
}
