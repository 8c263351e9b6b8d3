package isolation

import (
	"context"
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/isolation/record"
)

// The limits keep the evidence below the 1 MiB of a Secret.
const (
	evidenceLogBytes = 512 << 10
	evidenceLogLines = 2000
	evidenceEvents   = 100
	// logReadLimit bounds the agent's memory. The kubelet cuts the end of the log, so the limit is generous.
	logReadLimit   = 8 << 20
	logReadTimeout = 20 * time.Second
	captureTimeout = time.Minute
)

// ensureEvidence captures in the background, because the kubelet of a faulty pod may hang.
func (i *isolator) ensureEvidence(r *record.Record, pod *corev1.Pod) {
	secret := &corev1.Secret{ObjectMeta: dependentOf(pod, r), Immutable: new(true), Data: map[string][]byte{"cause": []byte(r.Spec.Cause)}}
	switch p := i.progressOf(r); {
	case p.captured.Load():
		r.Status.Evidence = secret.Name
	case r.Status.Evidence == "" && time.Since(p.captureStartedAt) > captureTimeout:
		p.captureStartedAt = time.Now()
		i.spawn(func(ctx context.Context) {
			if err := i.capture(ctx, pod, secret); err != nil && !apierrors.IsAlreadyExists(err) {
				i.Log.Warn("cannot save the evidence of an isolated pod; retrying", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
				return
			}
			p.captured.Store(true)
		})
	}
}

// capture uses a Secret in the pod's namespace, because logs may hold customer data.
func (i *isolator) capture(ctx context.Context, pod *corev1.Pod, secret *corev1.Secret) error {
	ctx, cancel := context.WithTimeout(ctx, captureTimeout)
	defer cancel()
	i.captureLogs(ctx, pod, secret.Data)
	events, err := i.client.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.uid=" + string(pod.UID)})
	if err != nil {
		return err
	}
	for key, object := range map[string]any{"pod.json": pod, "events.json": tail(events.Items, evidenceEvents)} {
		if secret.Data[key], err = json.Marshal(object); err != nil {
			return err
		}
	}
	_, err = i.client.CoreV1().Secrets(pod.Namespace).Create(ctx, secret, metav1.CreateOptions{})
	return err
}

func (i *isolator) captureLogs(ctx context.Context, pod *corev1.Pod, data map[string][]byte) {
	ctx, cancel := context.WithTimeout(ctx, logReadTimeout)
	defer cancel()
	logs := map[string]corev1.PodLogOptions{}
	for _, container := range pod.Status.ContainerStatuses {
		logs[container.Name+".log"] = corev1.PodLogOptions{Container: container.Name}
		if container.RestartCount > 0 {
			logs[container.Name+".previous.log"] = corev1.PodLogOptions{Container: container.Name, Previous: true}
		}
	}
	for key, options := range logs {
		options.Timestamps, options.TailLines, options.LimitBytes = true, new(int64(evidenceLogLines)), new(int64(logReadLimit))
		text, err := i.client.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &options).DoRaw(ctx)
		if err != nil {
			key, text = key+".error", []byte(err.Error())
		}
		data[key] = tail(text, evidenceLogBytes/len(logs))
	}
}

func tail[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }
