package podupdate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

const parallelMarks = 16

// pod is what a pass has observed at its start, and the object after the last write.
type pod struct {
	plan.Pod
	object *corev1.Pod
	// keepsVersion means that Version is not the pod's own, and must not be written to its label.
	keepsVersion bool
}

func podsByUID(pods []*pod) map[string]*pod {
	byUID := make(map[string]*pod, len(pods))
	for _, pod := range pods {
		byUID[pod.UID] = pod
	}
	return byUID
}

// trueCondition returns nil unless the condition is true.
func trueCondition(pod *corev1.Pod, condition corev1.PodConditionType) *corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == condition && c.Status == corev1.ConditionTrue {
			return &c
		}
	}
	return nil
}

// readySince also considers the containers, because one without a readiness probe can restart while its pod stays ready.
func readySince(pod *corev1.Pod, ready *corev1.PodCondition) time.Time {
	since := ready.LastTransitionTime.Time
	for _, c := range pod.Status.ContainerStatuses {
		if running := c.State.Running; running != nil && running.StartedAt.After(since) {
			since = running.StartedAt.Time
		}
	}
	return since
}

func marksOf(pod *corev1.Pod) plan.Marks {
	marks := plan.Marks{Serving: pod.Labels[split.LabelServing], Draining: pod.Annotations[corev1.PodDeletionCost] == ownership.DrainingCost}
	for key := range pod.Labels {
		if pool, ok := strings.CutPrefix(key, split.LabelPrefixPool); ok {
			marks.Pools = append(marks.Pools, pool)
		}
	}
	slices.Sort(marks.Pools)
	return marks
}

// metadataFor returns the labels and annotations that give the pod other marks.
func (p *pod) metadataFor(marks plan.Marks) (labels, annotations map[string]string) {
	labels, annotations = map[string]string{split.LabelServing: marks.Serving}, map[string]string{}
	current := marksOf(p.object)
	for _, pool := range current.Pools {
		labels[split.LabelPrefixPool+pool] = ""
	}
	for _, pool := range marks.Pools {
		labels[split.LabelPrefixPool+pool] = "true"
	}
	if p.Ready && !p.keepsVersion { // An earlier write would compete with the scheduler and the kubelet.
		labels[labelVersion] = p.Version
	}
	if marks.Serving == plan.Serving {
		labels[ownership.LabelIdle] = ""
	} else if trueCondition(p.object, corev1.PodReady) != nil {
		labels[ownership.LabelIdle] = "true"
	}
	if marks.Draining {
		annotations[corev1.PodDeletionCost] = ownership.DrainingCost
	} else if current.Draining {
		annotations[corev1.PodDeletionCost] = ""
	}
	return labels, annotations
}

// patch writes nothing if the pod already has the labels and annotations, and spec is nil.
func (p *pod) patch(ctx context.Context, u *update, labels, annotations map[string]string, spec fields) (err error) {
	newLabels, newAnnotations := changes(p.object.Labels, labels), changes(p.object.Annotations, annotations)
	if len(newLabels)+len(newAnnotations)+len(spec) > 0 {
		p.object, err = patch(ctx, u, u.config.Client.CoreV1().Pods(u.Key.Namespace), p.object, fields{"labels": newLabels, "annotations": newAnnotations}, spec)
	}
	return err
}

func (p *pod) mark(ctx context.Context, u *update, marks plan.Marks) error {
	labels, annotations := p.metadataFor(marks)
	return p.patch(ctx, u, labels, annotations, nil)
}

// markPods writes the marks of the serving pods first, and then the others. The writes of each group are concurrent.
func markPods(ctx context.Context, u *update, pods []*pod, all []plan.PodMarks) error {
	byUID := podsByUID(pods)
	for _, serving := range []bool{true, false} {
		var group errgroup.Group
		group.SetLimit(parallelMarks)
		for _, marks := range all {
			if (marks.Serving == plan.Serving) == serving {
				group.Go(func() error { return byUID[marks.UID].mark(ctx, u, marks.Marks) })
			}
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func replacePods(ctx context.Context, u *update, pods []*pod, replacements []plan.Replacement) (err error) {
	byUID := podsByUID(pods)
	for _, r := range replacements {
		pod := byUID[r.UID]
		if u.InPlace {
			err = pod.restart(ctx, u, u.template(r.Version))
		} else {
			options := unchanged(pod.object)
			if HostOf(pod.object) != "" { // Its successor need not wait for it, because the host refuses a superseded installation.
				options.GracePeriodSeconds = new(int64(0))
			}
			err = u.config.Client.CoreV1().Pods(u.Key.Namespace).Delete(ctx, pod.object.Name, options)
		}
		if err != nil {
			return fmt.Errorf("cannot stop pod %s: %w", pod.object.Name, err)
		}
	}
	return nil
}

// unchanged limits a deletion to the object as it was read.
func unchanged(object metav1.Object) metav1.DeleteOptions {
	return metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: new(object.GetUID()), ResourceVersion: new(object.GetResourceVersion())}}
}
