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
	digest := digestOf(nil)
	node := func(name, tag string) *corev1.Node {
		names := []string{"docker.io/library/app@" + digest, "docker.io/library/app:" + tag}
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Images: []corev1.ContainerImage{{Names: names}}}}
	}
	nodes := []*corev1.Node{node("new", "other-tag"), node("old", "1")}
	expect := func(want string, queued int) {
		t.Helper()
		if got := fmt.Sprintln(p.ensure(images.Request{Image: "app:1"}, digest, nodes)); !strings.HasPrefix(got, want) || len(p.queue) != queued {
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
