package capacity

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/internal/readiness/packing"
)

// maxReplicas bounds the work for one workload.
const maxReplicas = 20000

// workload has the fields that the built-in workload kinds, and custom kinds with a pod template, have in common.
type workload struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Replicas             *int32                         `json:"replicas"`
		Parallelism          *int32                         `json:"parallelism"`
		Completions          *int32                         `json:"completions"`
		Suspend              bool                           `json:"suspend"`
		Ordinals             appsv1.StatefulSetOrdinals     `json:"ordinals"`
		Template             corev1.PodTemplateSpec         `json:"template"`
		VolumeClaimTemplates []corev1.PersistentVolumeClaim `json:"volumeClaimTemplates"`
	} `json:"spec"`
}

// parseWorkload returns nil for an object that runs no pods, and an error if its pods are unknown.
func parseWorkload(o *unstructured.Unstructured) (*workload, error) {
	w := &workload{}
	if o.GetAPIVersion() == "v1" && o.GetKind() == "Pod" {
		w.Kind, w.Namespace, w.Name = o.GetKind(), o.GetNamespace(), o.GetName()
		return w, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &w.Spec.Template)
	}
	if _, found, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "template", "spec", "containers"); !found {
		if replicas, _, _ := unstructured.NestedInt64(o.Object, "spec", "replicas"); replicas > 0 {
			return nil, fmt.Errorf("it has %d replicas but no pod template", replicas)
		}
		return nil, nil
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, w); err != nil {
		return nil, err
	}
	if w.replicas() > maxReplicas {
		return nil, fmt.Errorf("it has more than %d replicas", maxReplicas)
	}
	return w, nil
}

func (w *workload) String() string { return w.Kind + " " + w.Namespace + "/" + w.Name }

func (w *workload) replicas() int {
	if w.Spec.Suspend {
		return 0
	}
	replicas := ptr.Deref(w.Spec.Replicas, ptr.Deref(w.Spec.Parallelism, 1))
	return int(min(replicas, ptr.Deref(w.Spec.Completions, replicas)))
}

// owns relies on the convention that a Deployment's ReplicaSets are named NAME-HASH.
func (w *workload) owns(pod *corev1.Pod) bool {
	if pod.Namespace != w.Namespace || pod.DeletionTimestamp != nil {
		return false
	}
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil {
		return w.Kind == "Pod" && pod.Name == w.Name
	}
	if w.Kind == "Deployment" && owner.Kind == "ReplicaSet" {
		hash, found := strings.CutPrefix(owner.Name, w.Name+"-")
		return found && !strings.Contains(hash, "-")
	}
	return owner.Kind == w.Kind && owner.Name == w.Name
}

// newPod turns claim templates into ephemeral volumes, which also give each pod a new claim.
func (w *workload) newPod(existing []*corev1.Pod) *corev1.Pod {
	template := w.Spec.Template.DeepCopy()
	pod := &corev1.Pod{Spec: template.Spec,
		ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "tripod-dry-run", Labels: template.Labels, Annotations: template.Annotations}}
	for _, claim := range w.Spec.VolumeClaimTemplates {
		setVolume(pod, claim.Name, corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{
			VolumeClaimTemplate: &corev1.PersistentVolumeClaimTemplate{ObjectMeta: metav1.ObjectMeta{Annotations: claim.Annotations}, Spec: claim.Spec}}})
	}
	// matchLabelKeys usually names the revision label. Its value is unknown during a rollout.
	key, revision := appsv1.ControllerRevisionHashLabelKey, fmt.Sprintf("%x", crc32.ChecksumIEEE([]byte(w.String())))
	if w.Kind == "Deployment" {
		key = appsv1.DefaultDeploymentUniqueLabelKey
	}
	if len(existing) > 0 {
		revision = existing[0].Labels[key]
	}
	if !slices.ContainsFunc(existing, func(p *corev1.Pod) bool { return p.Labels[key] != revision }) {
		metav1.SetMetaDataLabel(&pod.ObjectMeta, key, revision)
	}
	return pod
}

func setVolume(pod *corev1.Pod, name string, source corev1.VolumeSource) {
	others := slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	pod.Spec.Volumes = slices.Concat(others, []corev1.Volume{{Name: name, VolumeSource: source}})
}

// additionalPods returns the pods that a workload's controller would create. It also returns them with the admitter's error,
// because they can still prove a shortage.
func (s *snapshot) additionalPods(w *workload, admit admitter) ([]packing.Replicas, error) {
	var existing []*corev1.Pod
	for i := range s.Pods {
		if w.owns(&s.Pods[i]) {
			existing = append(existing, &s.Pods[i])
		}
	}
	if w.Kind != "DaemonSet" && len(existing) >= w.replicas() {
		return nil, nil
	}
	pod := w.newPod(existing)
	s.applyDefaults(pod)
	pod, err := admit(pod)
	switch {
	case w.Kind == "DaemonSet":
		return s.daemonPods(pod, existing), err
	case len(w.Spec.VolumeClaimTemplates) > 0:
		return s.statefulPods(w, pod, existing), err
	}
	return []packing.Replicas{{Pod: pod, Count: w.replicas() - len(existing)}}, err
}

func (s *snapshot) daemonPods(template *corev1.Pod, existing []*corev1.Pod) (pods []packing.Replicas) {
	template.Spec.Tolerations = append(template.Spec.Tolerations, corev1.Toleration{Key: corev1.TaintNodeUnschedulable, Operator: corev1.TolerationOpExists})
	for i := range s.Nodes {
		name := s.Nodes[i].Name
		if !packing.RunsDaemon(template, &s.Nodes[i]) || slices.ContainsFunc(existing, func(p *corev1.Pod) bool { return p.Spec.NodeName == name }) {
			continue
		}
		pod := template.DeepCopy()
		pod.Spec.Affinity = cmp.Or(pod.Spec.Affinity, &corev1.Affinity{})
		pod.Spec.Affinity.NodeAffinity = &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{
				MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{name}}}}}}}
		pods = append(pods, packing.Replicas{Pod: pod, Count: 1})
	}
	return pods
}

// statefulPods separates the ordinals whose claims exist, because each claim may tie its pod to another zone.
func (s *snapshot) statefulPods(w *workload, template *corev1.Pod, existing []*corev1.Pod) []packing.Replicas {
	claims := sets.New[string]()
	for _, claim := range slices.Concat(s.Claims, s.NewClaims) {
		if claim.Namespace == w.Namespace {
			claims.Insert(claim.Name)
		}
	}
	pods := []packing.Replicas{{Pod: template}}
	for i := range w.replicas() {
		name, pod := fmt.Sprintf("%s-%d", w.Name, int(w.Spec.Ordinals.Start)+i), template
		if slices.ContainsFunc(existing, func(p *corev1.Pod) bool { return p.Name == name }) {
			continue
		}
		for _, claim := range w.Spec.VolumeClaimTemplates {
			if claimName := claim.Name + "-" + name; claims.Has(claimName) {
				pod = pod.DeepCopy()
				setVolume(pod, claim.Name, corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName}})
			}
		}
		if pod == template {
			pods[0].Count++
		} else {
			pods = append(pods, packing.Replicas{Pod: pod, Count: 1})
		}
	}
	return slices.DeleteFunc(pods, func(r packing.Replicas) bool { return r.Count == 0 })
}
