package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// Phase is the state of a restore.
type Phase string

// Phases.
const (
	// PhaseIncomplete means that the creation or the deletion of the objects was interrupted.
	PhaseIncomplete Phase = "Incomplete"
	PhaseRestoring  Phase = "Restoring"
	// PhaseReady means that the database accepts connections.
	PhaseReady Phase = "Ready"
	// PhaseSucceeded is the end of a check or a query.
	PhaseSucceeded Phase = "Succeeded"
	// PhaseFailed means that a container has failed. The pod of a database tries again.
	PhaseFailed Phase = "Failed"
)

// maxLogBytes limits how much of a container's log is read.
const maxLogBytes = 8 << 20

// Status is the observed state of a restore.
type Status struct {
	Phase Phase `json:"phase"`
	// Message says what the restore is doing, or why it has failed.
	Message string `json:"message,omitempty"`
	// LastCommit is the time of the last restored commit, if the log still has it.
	LastCommit time.Time `json:"lastCommit,omitzero"`
	// Downloaded is true once the restore no longer needs the store.
	Downloaded bool `json:"-"`
	// Duration is the time from the creation of a check's pod to the start of its command.
	Duration time.Duration `json:"-"`
}

// Observe reads the state of a restore from its pod.
func (c Cluster) Observe(ctx context.Context, r Record) (Status, error) {
	pod := &corev1.Pod{ObjectMeta: r.meta("-0")}
	switch exists, err := c.getOwn(ctx, r, pod); {
	case err != nil:
		return Status{}, err
	case !exists:
		started, err := c.getOwn(ctx, r, r.workload())
		if started {
			return Status{Phase: PhaseRestoring, Message: "waiting for the pod of StatefulSet " + r.Name}, err
		}
		return Status{Phase: PhaseIncomplete, Message: "the restore has no pod"}, err
	}
	status, running := statusOf(pod)
	switch {
	case status.Phase == PhaseReady && r.Purpose == PurposeDatabase:
		reports, _ := c.Reports(ctx, r, ContainerDatabase, nil) // The database is usable without its log.
		for _, report := range reports {
			if report.Ready != nil {
				status.LastCommit = report.Ready.LastCommit
			}
		}
	case status.Phase == PhaseRestoring && running != "":
		reports, _ := c.Reports(ctx, r, running, new(int64(200))) // Without the log, the message names the container.
		for _, report := range reports {
			if report.Progress != nil {
				status.Message = describe(*report.Progress)
			}
		}
	}
	return status, nil
}

// Reports returns the reports in a container's log, or in its last lines.
func (c Cluster) Reports(ctx context.Context, r Record, container string, lines *int64) ([]restorejob.Report, error) {
	log, err := c.Log(ctx, client.ObjectKey{Namespace: r.Namespace, Name: r.PodName()},
		corev1.PodLogOptions{Container: container, TailLines: lines, LimitBytes: new(int64(maxLogBytes))})
	if err != nil {
		return nil, fmt.Errorf("cannot read the log of pod %s in cluster %s: %w", r.PodName(), c.Name, err)
	}
	return restorejob.ParseReports(log), nil
}

func describe(p archive.Progress) string {
	text := cmp.Or(map[string]string{restorejob.StepSearch: "finding the transaction", archive.StepBackup: "downloading the base backup",
		archive.StepLogs: "downloading the log", archive.StepReplay: "replaying the log"}[p.Step], p.Step)
	if p.Total > 0 {
		return fmt.Sprintf("%s (%d%%)", text, min(100, 100*p.Done/p.Total))
	} else if p.Done > 0 {
		return fmt.Sprintf("%s (%d MiB)", text, p.Done>>20)
	}
	return text
}

func containerStatus(pod *corev1.Pod, name string) corev1.ContainerStatus {
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if status.Name == name {
			return status
		}
	}
	return corev1.ContainerStatus{}
}

// lastExit returns how a container last ended, or nil while it runs.
func lastExit(status corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	if status.State.Running != nil {
		return nil
	}
	return cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
}

// statusOf also returns the container whose log has the progress.
func statusOf(pod *corev1.Pod) (s Status, running string) {
	fetch, check := containerStatus(pod, ContainerFetch).State.Terminated, containerStatus(pod, ContainerCheck).State
	s = Status{Phase: PhaseRestoring, Message: "starting the pod", Downloaded: fetch != nil && fetch.ExitCode == 0}
	if check.Terminated != nil {
		s.Duration = check.Terminated.StartedAt.Sub(pod.CreationTimestamp.Time)
	}
	if pod.Status.Phase == corev1.PodSucceeded || check.Terminated != nil && check.Terminated.ExitCode == 0 {
		s.Phase, s.Message = PhaseSucceeded, ""
		return s, ""
	}
	if slices.ContainsFunc(pod.Status.InitContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Terminated != nil }) {
		s.Message = "" // The pod is between two containers, unless one of them says more.
	}
	// The check comes first, because the database is stopped after it.
	for _, name := range []string{ContainerCheck, "guard", ContainerFetch, ContainerDatabase} {
		status := containerStatus(pod, name)
		if exit := lastExit(status); exit != nil && exit.ExitCode != 0 {
			s.Phase, s.Message = PhaseFailed, fmt.Sprintf("container %s exited with code %d: %s", name, exit.ExitCode, tail(cmp.Or(exit.Message, exit.Reason)))
			return s, ""
		} else if waiting := status.State.Waiting; waiting != nil && waiting.Message != "" {
			s.Message = fmt.Sprintf("container %s is waiting (%s): %s", name, waiting.Reason, tail(waiting.Message))
		} else if status.State.Running != nil && name != ContainerCheck {
			s.Message, running = "running container "+name, name
		}
	}
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodScheduled && condition.Status == corev1.ConditionFalse {
			s.Message = "the pod is not scheduled: " + tail(condition.Message)
		}
	}
	switch {
	case pod.Status.Phase == corev1.PodFailed:
		s.Phase, s.Message = PhaseFailed, "the pod has failed: "+tail(pod.Status.Message)
	case check.Running != nil:
		s.Phase, s.Message = PhaseReady, "running the check's command"
	case len(pod.Spec.Containers) > 0 && pod.Spec.Containers[0].Name == ContainerDatabase && containerStatus(pod, ContainerDatabase).Ready:
		s.Phase, s.Message = PhaseReady, ""
	}
	return s, running
}

// tail returns the end of a container's message as one line without control characters.
func tail(message string) string {
	const limit = 600
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(message[max(0, len(message)-limit):], ""), unicode.IsControl), " ")
}
