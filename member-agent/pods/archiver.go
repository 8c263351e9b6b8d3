package pods

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/sidecar"
	"tripod.dev/tripod/internal/guardpod"
)

const (
	// archiverManager owns the sidecar's fields, so that applying the Placement's manifest keeps them.
	archiverManager = "tripod-archiver"
	// annotationUnschedulable on a StatefulSet holds the archiver's resources with which no node had room for the pod.
	annotationUnschedulable = "tripod.dev/archiver-unschedulable"
)

// Archiver is the sidecar that a replica must have.
type Archiver struct {
	Dataset, Driver string
	// Sidecar is nil if the pod must have none.
	Sidecar *v1alpha1.ArchiverSidecar
	// GuardAttached is true while the guard reports, and GuardSupported if it says that its binary can run as the sidecar.
	GuardAttached, GuardSupported bool
}

// ArchiverState is the result of SyncArchiver.
type ArchiverState struct {
	// State is a constant of the package sidecar, and is empty if the pod has no sidecar and needs none.
	State, Message string
	// Unsettled is true if the template has just changed, or is about to. The pod must not be replaced yet.
	Unsettled bool
}

// SyncArchiver adds, updates or removes the sidecar in a StatefulSet's template. It restarts nothing, because the hub
// replaces outdated pods. Whenever the database and the sidecar conflict, it gives up the sidecar.
func (c *Cluster) SyncArchiver(ctx context.Context, name types.NamespacedName, wanted Archiver) (ArchiverState, error) {
	live, err := c.client.AppsV1().StatefulSets(name.Namespace).Get(ctx, name.Name, cached)
	if err != nil {
		return ArchiverState{}, err
	}
	pod, err := c.client.CoreV1().Pods(name.Namespace).Get(ctx, podName(name), cached)
	if apierrors.IsNotFound(err) {
		pod = nil
	} else if err != nil {
		return ArchiverState{}, err
	}
	s := &archiverSync{Cluster: c, wanted: wanted, live: live, next: live.DeepCopy(), pod: pod}
	// The pod comes first, because the database is unreachable while the pod is not ready.
	replaceErr := s.replaceUnavailableImage(ctx)
	state := s.plan(ctx)
	if state.Unsettled, err = s.write(ctx); apierrors.IsConflict(err) {
		state.Unsettled = true
	} else if err != nil {
		state = blocked(fmt.Errorf("the agent cannot change StatefulSet %s: %w", name, err))
	}
	if state.State == "" {
		state.State, state.Message = s.podState()
	}
	return state, replaceErr
}

// archiverSync is one run of SyncArchiver. pod is nil if it does not exist.
type archiverSync struct {
	*Cluster
	wanted     Archiver
	live, next *appsv1.StatefulSet
	pod        *corev1.Pod
}

func blocked(err error) ArchiverState {
	return ArchiverState{State: sidecar.StateBlocked, Message: err.Error()}
}

// plan edits s.next. It returns a state only for a problem.
func (s *archiverSync) plan(ctx context.Context) ArchiverState {
	template, existing := &s.next.Spec.Template.Spec, sidecar.Of(&s.live.Spec.Template.Spec)
	switch {
	case s.wanted.Sidecar == nil || guardpod.ContainerWith("run", template.Containers) == nil && existing != nil:
		sidecar.Remove(template)
		delete(s.next.Annotations, annotationUnschedulable)
		return ArchiverState{}
	case s.live.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType:
		return blocked(fmt.Errorf("all replicas would restart at once. Set spec.updateStrategy.type to OnDelete in StatefulSet %s", s.live.Name))
	case s.wanted.GuardAttached && !s.wanted.GuardSupported:
		sidecar.Remove(template)
		return ArchiverState{State: sidecar.StateGuardOutdated}
	case existing == nil && (!s.wanted.GuardAttached || s.pod == nil):
		return ArchiverState{}
	}
	if err := sidecar.Set(template, s.wanted.Dataset, s.wanted.Driver, *s.wanted.Sidecar); err != nil {
		return blocked(err)
	}
	if err := s.checkRoom(ctx); err != nil {
		sidecar.Remove(template)
		return blocked(err)
	}
	planned := sidecar.Of(template)
	if s.pod == nil || equality.Semantic.DeepEqual(existing, planned) {
		return ArchiverState{}
	}
	// A pod with only the sidecar is charged to quotas like the difference. An update with the same resources needs no quota.
	alone := template.DeepCopy()
	alone.InitContainers, alone.Containers, alone.Resources = nil, []corev1.Container{*planned}, nil
	err := s.dryRun(ctx, alone)
	if err == nil || existing != nil && equality.Semantic.DeepEqual(existing.Resources, planned.Resources) && strings.Contains(err.Error(), "exceeded quota") {
		return ArchiverState{}
	}
	s.next = s.live
	return blocked(fmt.Errorf("the cluster would reject the archiver (%w). Allow it, or change spec.continuous.sidecar in the BackupPolicy", err))
}

// checkRoom fails if the sidecar keeps the database's pod from being created or scheduled.
func (s *archiverSync) checkRoom(ctx context.Context) error {
	template := &s.next.Spec.Template.Spec
	if s.pod == nil {
		without := template.DeepCopy()
		sidecar.Remove(without)
		if err := s.dryRun(ctx, template); apierrors.IsForbidden(err) && s.dryRun(ctx, without) == nil {
			return fmt.Errorf("the cluster rejects the database's pod with the archiver: %w", err)
		}
	}
	resources := sidecar.Of(template).Resources
	text, _ := json.Marshal(resources) // a type of the API
	if len(resources.Requests)+len(resources.Limits) > 0 && s.lacksCapacity() {
		metav1.SetMetaDataAnnotation(&s.next.ObjectMeta, annotationUnschedulable, string(text))
	}
	if s.next.Annotations[annotationUnschedulable] == string(text) {
		return fmt.Errorf("no node had room for the database together with the archiver. Lower spec.continuous.sidecar.requests in the BackupPolicy, "+
			"or add capacity and run kubectl -n %s annotate statefulset %s %s-", s.live.Namespace, s.live.Name, annotationUnschedulable)
	}
	return nil
}

// podIsCurrent is true if the pod exists, and was created from the planned template.
func (s *archiverSync) podIsCurrent() bool {
	return s.pod != nil && s.pod.Labels[appsv1.StatefulSetRevisionLabel] == s.live.Status.UpdateRevision &&
		s.live.Status.ObservedGeneration == s.live.Generation && equality.Semantic.DeepEqual(s.live.Spec, s.next.Spec)
}

// lacksCapacity is true if the scheduler finds too few resources for a pod with the template's current sidecar.
func (s *archiverSync) lacksCapacity() bool {
	return s.podIsCurrent() && slices.ContainsFunc(s.pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable && strings.Contains(c.Message, "Insufficient")
	})
}

// dryRun asks admission about a pod of the StatefulSet.
func (s *archiverSync) dryRun(ctx context.Context, spec *corev1.PodSpec) error {
	pod := &corev1.Pod{ObjectMeta: *s.live.Spec.Template.ObjectMeta.DeepCopy(), Spec: *spec.DeepCopy()}
	pod.Name = s.live.Name + "-" + sidecar.Name
	for _, claim := range s.live.Spec.VolumeClaimTemplates {
		pod.Spec.Volumes = append(slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == claim.Name }), corev1.Volume{Name: claim.Name,
			VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + s.live.Name + "-0"}}})
	}
	_, err := s.client.CoreV1().Pods(s.live.Namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

// write patches the StatefulSet if it is still as it was read, and reports whether its template has changed.
func (s *archiverSync) write(ctx context.Context) (changed bool, _ error) {
	if equality.Semantic.DeepEqual(s.live, s.next) {
		return false, nil
	}
	unversioned := s.live.DeepCopy()
	unversioned.ResourceVersion = "" // The patch then has the version as its precondition.
	before, beforeErr := json.Marshal(unversioned)
	after, afterErr := json.Marshal(s.next)
	patch, err := strategicpatch.CreateTwoWayMergePatch(before, after, s.live)
	if err = errors.Join(beforeErr, afterErr, err); err != nil {
		return false, err
	}
	written, err := s.client.AppsV1().StatefulSets(s.live.Namespace).Patch(ctx, s.live.Name, types.StrategicMergePatchType, patch,
		metav1.PatchOptions{FieldManager: archiverManager})
	return err == nil && written.Generation != s.live.Generation, err
}

// replaceUnavailableImage gives a sidecar whose image cannot be pulled the database's image, which restarts no other
// container. The pod then becomes ready, and the sidecar can still retain the log.
func (s *archiverSync) replaceUnavailableImage(ctx context.Context) error {
	if s.pod == nil || sidecar.Of(&s.pod.Spec) == nil || runsDatabaseImage(&s.pod.Spec) {
		return nil
	}
	database := guardpod.ContainerWith("run", s.pod.Spec.Containers)
	if database == nil || !slices.ContainsFunc(s.pod.Status.ContainerStatuses, archiverCannotRun) {
		return nil
	}
	patch := fmt.Appendf(nil, `{"metadata":{"uid":%q},"spec":{"containers":[{"name":%q,"image":%q}]}}`, s.pod.UID, sidecar.Name, database.Image)
	pod, err := s.client.CoreV1().Pods(s.pod.Namespace).Patch(ctx, s.pod.Name, types.StrategicMergePatchType, patch,
		metav1.PatchOptions{FieldManager: archiverManager})
	if err != nil {
		return fmt.Errorf("cannot replace the archiver's unavailable image in pod %s/%s: %w", s.pod.Namespace, s.pod.Name, err)
	}
	s.pod = pod
	return nil
}

// archiverCannotRun is true for the status of a sidecar whose image cannot be pulled, or which keeps failing.
func archiverCannotRun(c corev1.ContainerStatus) bool {
	reason := cmp.Or(c.State.Waiting, &corev1.ContainerStateWaiting{}).Reason
	return c.Name == sidecar.Name && (strings.Contains(reason, "Image") || reason == "RegistryUnavailable" || reason == "SignatureValidationFailed" ||
		reason == "CrashLoopBackOff" && !endedFromOutside(c.LastTerminationState.Terminated))
}

// endedFromOutside is true for a container that a signal or a restart of its node has ended. The kubelet delays its restart
// as it does after a crash, but it will run again.
func endedFromOutside(end *corev1.ContainerStateTerminated) bool {
	const killed, terminated = 128 + 9, 128 + 15
	return end != nil && end.Reason != "OOMKilled" &&
		(end.Reason == "Unknown" || end.ExitCode == 0 || end.ExitCode == killed || end.ExitCode == terminated)
}

func runsDatabaseImage(pod *corev1.PodSpec) bool {
	archiver, database := sidecar.Of(pod), guardpod.ContainerWith("run", pod.Containers)
	return archiver != nil && database != nil && archiver.Image == database.Image
}

func (s *archiverSync) podState() (state, message string) {
	template := &s.next.Spec.Template.Spec
	planned := sidecar.Of(template)
	switch {
	case s.podIsCurrent() && planned != nil && runsDatabaseImage(&s.pod.Spec) && !runsDatabaseImage(template):
		return sidecar.StateImageUnavailable, fmt.Sprintf("the image %s cannot be pulled or started. Provide it, and then run in that cluster: "+
			"kubectl -n %s set image pod/%s %s=%[1]s", planned.Image, s.pod.Namespace, s.pod.Name, sidecar.Name)
	case s.pod != nil && sidecar.Of(&s.pod.Spec) != nil, s.pod == nil && planned != nil:
		return sidecar.StateInstalled, ""
	case s.wanted.Sidecar != nil:
		return sidecar.StatePending, ""
	}
	return "", ""
}
