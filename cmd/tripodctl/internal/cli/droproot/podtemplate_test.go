package droproot

import (
	"os"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/test/restricted"
)

func releasedPod(t *testing.T, release string) *corev1.PodSpec {
	t.Helper()
	text, err := os.ReadFile("../../../../../test/released/" + release + "/tripodctl-protected-statefulset.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var sample struct{ Protected appsv1.StatefulSet }
	if err := yaml.Unmarshal(text, &sample); err != nil {
		t.Fatal(err)
	}
	return &sample.Protected.Spec.Template.Spec
}

func TestAReleasedTemplateBecomesRestricted(t *testing.T) {
	for _, release := range []string{"7db1377", "3a31c92"} {
		spec := releasedPod(t, release)
		pod, err := parse(spec)
		if err != nil || pod.isNonRoot() || pod.usesHostPath() {
			t.Fatalf("%s: %+v, %v", release, pod, err)
		}
		pod.dropRoot(guardpod.User{UID: 999, GID: 999})
		chown := spec.InitContainers[len(spec.InitContainers)-1]
		if !isChown(chown) || chown.Command[1] != "/var/lib/postgresql/data/" || len(chown.VolumeMounts) != 1 || !slices.Contains(chown.Command, "999") {
			t.Errorf("%s: the last init container is %+v", release, chown)
		}
		if *guardpod.FSGroup(spec) != 999 || !slices.ContainsFunc(spec.Containers[0].VolumeMounts, guardpod.IsPasswdMount) {
			t.Errorf("%s: the pod lacks the fsGroup or the passwd file: %+v", release, spec)
		}
		spec.InitContainers = slices.DeleteFunc(spec.InitContainers, isChown)
		restricted.Require(t, release, spec)
	}
}

func TestTheWALVolumeChangesItsOwnerToo(t *testing.T) {
	spec := releasedPod(t, "3a31c92")
	guard := &spec.Containers[0]
	guard.Env = append(guard.Env, corev1.EnvVar{Name: "TRIPOD_WAL_VOLUME", Value: "/wal"})
	if _, err := parse(spec); err == nil {
		t.Error("a WAL volume without a mount is accepted")
	}
	guard.VolumeMounts = append(guard.VolumeMounts, corev1.VolumeMount{Name: "wal", MountPath: "/wal"})
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "wal", VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{}}})
	if pod, err := parse(spec); err != nil || len(pod.dataMounts) != 2 || !pod.usesHostPath() {
		t.Errorf("got %+v, %v", pod, err)
	}
}
