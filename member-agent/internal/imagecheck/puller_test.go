package imagecheck

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/internal/readiness/images"
)

func TestEachNodeWithoutTheImagePullsItOnce(t *testing.T) {
	p := newPuller(nil, nil)
	nodes := []*corev1.Node{{ObjectMeta: metav1.ObjectMeta{Name: "new"}}, {Status: corev1.NodeStatus{Images: []corev1.ContainerImage{{Names: []string{"app@sha256:a"}}}}}}
	expect := func(want string, queued int) {
		t.Helper()
		if got := fmt.Sprintln(p.ensure(images.Request{Image: "app"}, "sha256:a", nodes)); !strings.HasPrefix(got, want) || len(p.queue) != queued {
			t.Fatalf("got %q and %d queued pods, want %q and %d", got, len(p.queue), want, queued)
		}
	}
	expect("Pulling", 1)
	expect("Pulling", 1)
	pod := <-p.queue
	p.record(pod, errors.New("disk full"))
	expect("Pulling node new could not pull the image: disk full", 0)
	p.record(pod, nil)
	expect("Pulled", 0)
}
