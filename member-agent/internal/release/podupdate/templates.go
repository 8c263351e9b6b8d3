package podupdate

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func digest(values ...any) string {
	data, _ := json.Marshal(values) // The callers pass only JSON values and API types.
	return fmt.Sprintf("%.8x", sha256.Sum256(data))
}

func versionOf(spec *corev1.PodTemplateSpec) string {
	spec = spec.DeepCopy()
	delete(spec.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	return digest(spec)
}

func newTemplate(source string, spec *corev1.PodTemplateSpec) template {
	return template{Source: source, Version: versionOf(spec), Spec: *spec}
}

func sourceOf(manifest *unstructured.Unstructured) string {
	spec, _, _ := unstructured.NestedFieldNoCopy(manifest.Object, "spec", "template")
	return digest(spec)
}

// resolve returns the pod template that a manifest produces. It needs no dry run if that template is known.
func resolve(ctx context.Context, config Config, manifest *unstructured.Unstructured, known ...template) (template, error) {
	source := sourceOf(manifest)
	for _, t := range known {
		if t.Source == source {
			return t, nil
		}
	}
	result, err := config.Apply(ctx, manifest, true)
	if err != nil {
		return template{}, fmt.Errorf("a dry run of the new manifest failed: %w", err)
	}
	w, err := decodeWorkload(result)
	if err != nil {
		return template{}, err
	}
	return newTemplate(source, w.template), nil
}

// resolveDesired sets Base, Candidate and Share, or leaves all of them unchanged.
func (u *update) resolveDesired(ctx context.Context) error {
	var candidate template
	base, err := resolve(ctx, u.config, u.manifest(false), u.Base, u.Candidate)
	if err == nil && u.Desired.Candidate != nil {
		candidate, err = resolve(ctx, u.config, u.manifest(true), u.Candidate, u.Base)
	}
	if err == nil {
		u.Base, u.Candidate, u.Share = base, candidate, u.Desired.Share
	}
	return err
}

// manifest returns the desired manifest, with the fields that hold the workload if it is held.
func (u *update) manifest(candidate bool) *unstructured.Unstructured {
	manifest := u.Desired.Manifest.DeepCopy()
	spec, ok := manifest.Object["spec"].(fields)
	if ok && candidate {
		spec["template"] = u.Desired.Candidate
	}
	if ok && u.Held {
		holdFields(u.Key.Kind, spec, fields{})
	}
	return manifest
}

// candidateVersion is empty if the candidate differs from the base only by values that are defaults.
func (r *record) candidateVersion() string {
	if r.Candidate.Version == r.Base.Version {
		return ""
	}
	return r.Candidate.Version
}

func (r *record) template(version string) *template {
	if version == r.Base.Version {
		return &r.Base
	}
	return &r.Candidate
}

// revisionVersion returns the version of a StatefulSet's pods with a controller-revision-hash.
func (u *update) revisionVersion(ctx context.Context, name string) (string, error) {
	if version := u.revisions[name]; version != "" {
		return version, nil
	}
	var stored appsv1.StatefulSet
	revision, err := u.config.Client.AppsV1().ControllerRevisions(u.Key.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err == nil {
		err = json.Unmarshal(revision.Data.Raw, &stored)
	}
	if name != "" && client.IgnoreNotFound(err) != nil { // A pod of an unknown revision is replaced.
		return "", fmt.Errorf("cannot read ControllerRevision %s: %w", name, err)
	}
	u.revisions[name] = versionOf(&stored.Spec.Template)
	return u.revisions[name], nil
}
