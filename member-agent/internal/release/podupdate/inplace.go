package podupdate

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

// replacedContainer is a value in annotationReplaced, whose keys are the names of containers.
type replacedContainer struct {
	// ID is empty if the container had not started.
	ID    string `json:"id"`
	Image string `json:"image"`
}

// versionPatched is the version of a pod that an unfinished in-place update has changed. Such a pod is replaced.
const versionPatched = "patched"

// chooseMethod keeps the method of a held workload, unless the user has given up InPlace and the template requires that.
func (p *pass) chooseMethod(request *Request) {
	inPlace := p.Desired.Policy.Method == v1alpha1.PodUpdateInPlace && (request == nil || request.Update != nil)
	if !p.Held || p.InPlace && !inPlace && p.changesMoreThanImages() {
		p.InPlace = inPlace
	}
}

func (p *pass) changesMoreThanImages() bool {
	live := withoutImages(p.workload.template)
	return live != withoutImages(&p.Base.Spec) || p.Candidate.Version != "" && live != withoutImages(&p.Candidate.Spec)
}

// checkInPlace refuses an in-place update that would have to change more than images.
func checkInPlace(p *pass) error {
	const remedy = "set the Placement's spec.release.pods.method to Replace"
	if !p.InPlace || p.workload.replicas == 0 {
		return nil
	}
	if p.changesMoreThanImages() {
		return errors.New("the pods cannot be updated in place, because the new pod template changes more than images. To release it, " + remedy)
	}
	if !p.Held && !p.replacesNoPod() && !allRun(p.pods, versionOf(p.workload.template)) {
		return errors.New("the pods cannot be updated in place, because an earlier rollout is unfinished. Wait for that rollout, or " + remedy)
	}
	return nil
}

func withoutImages(spec *corev1.PodTemplateSpec) string {
	spec = spec.DeepCopy()
	for i := range spec.Spec.Containers {
		spec.Spec.Containers[i].Image = ""
	}
	return versionOf(spec)
}

func imagesPatch(spec corev1.PodSpec) fields {
	var containers []fields
	for _, c := range spec.Containers {
		containers = append(containers, fields{"name": c.Name, "image": c.Image})
	}
	return fields{"containers": containers}
}

// restart gives a drained pod the images of a template. The kubelet restarts each container whose image name changes.
func (p *pod) restart(ctx context.Context, u *update, to *template) error {
	replaced := map[string]replacedContainer{}
	for _, c := range p.object.Spec.Containers {
		replaced[c.Name] = replacedContainer{ID: containerStatus(p.object, c.Name).ContainerID, Image: c.Image}
	}
	data, _ := json.Marshal(replaced) // The type has no field that can fail.
	labels, annotations := p.metadataFor(plan.Marks{})
	labels[labelVersion], annotations[annotationReplaced] = to.Version, string(data)
	return p.patch(ctx, u, labels, annotations, imagesPatch(to.Spec.Spec))
}

// restartProgress reports whether a replaced container still runs, and whether all new containers are ready.
// It compares container IDs, because two tags can name one image.
func restartProgress(pod *corev1.Pod) (pending, ready bool) {
	var replaced map[string]replacedContainer
	_ = json.Unmarshal([]byte(pod.Annotations[annotationReplaced]), &replaced) // Without valid entries, only readiness counts.
	ready = true
	for _, c := range pod.Spec.Containers {
		old, known := replaced[c.Name]
		status := containerStatus(pod, c.Name)
		// The kubelet may have been starting the old image when the pod was patched.
		isOld := known && old.Image != c.Image && (status.ContainerID == old.ID || old.ID == "" && strings.HasSuffix(status.Image, old.Image))
		pending, ready = pending || isOld && status.State.Running != nil, ready && !isOld && status.Ready
	}
	return pending, ready
}

func containerStatus(pod *corev1.Pod, name string) corev1.ContainerStatus {
	if i := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == name }); i >= 0 {
		return pod.Status.ContainerStatuses[i]
	}
	return corev1.ContainerStatus{}
}

// adoptPods makes Kubernetes count the pods that were updated in place as pods of the workload's template.
func adoptPods(ctx context.Context, p *pass) error {
	if p.Key.Kind == kindDeployment {
		if len(p.pods) != p.workload.replicas { // The ReplicaSet may be creating a pod from its old template.
			return nil
		}
		return p.replicaSets.setImages(ctx, p.update)
	}
	for _, pod := range p.pods {
		if err := pod.patch(ctx, p.update, map[string]string{appsv1.StatefulSetRevisionLabel: p.workload.status.updateRevision}, nil, nil); err != nil {
			return err
		}
	}
	return nil
}
