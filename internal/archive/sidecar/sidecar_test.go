package sidecar

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func guardedPod(t *testing.T, guardImage, resources string) *corev1.PodSpec {
	t.Helper()
	var pod corev1.PodSpec
	if err := yaml.UnmarshalStrict([]byte(`
initContainers: [{name: guard, image: "`+guardImage+`", command: [/tripod-guard, install, /tripod/tripod-guard], volumeMounts: [{name: binary, mountPath: /tripod}]}]
containers:
- name: database
  image: database:1
  command: [/tripod/tripod-guard, run, --volume=/data/tripod, --port, "6000", --programs=/opt/bin]
  env: [{name: LD_PRELOAD, value: lib.so}, {name: TRIPOD_WAL_VOLUME, value: /wal}]
  securityContext: {runAsUser: 999}
  resources: {`+resources+`}
  volumeMounts: [{name: binary, mountPath: /tripod}, {name: binary, mountPath: /etc/passwd, subPath: passwd}, {name: data, mountPath: /data},
    {name: wal, mountPath: /wal}, {name: credentials, mountPath: /etc/tripod-db}, {name: guard, mountPath: /etc/tripod-guard}, {name: extra, mountPath: /extra}]
`), &pod); err != nil {
		t.Fatal(err)
	}
	return &pod
}

func TestTheSidecarSharesOnlyWhatItNeeds(t *testing.T) {
	pod := guardedPod(t, "tripod.dev/guard:1", "")
	original := pod.DeepCopy()
	if err := Set(pod, "db", "postgresql", v1alpha1.ArchiverSidecar{}); err != nil {
		t.Fatal(err)
	}
	c := Of(pod)
	var paths []string
	for _, m := range c.VolumeMounts {
		paths = append(paths, m.MountPath)
	}
	if want := []string{"/tripod", "/etc/passwd", "/data", "/wal", "/etc/tripod-db", configPath, scratchPath}; !slices.Equal(paths, want) {
		t.Errorf("the sidecar mounts %v; want %v", paths, want)
	}
	if *c.SecurityContext.RunAsUser != 999 || c.Env[0].Name != "TRIPOD_WAL_VOLUME" || !slices.Contains(c.Command, "--port=6000") ||
		!slices.Contains(c.Command, "--volume=/data/tripod") || slices.Contains(c.Command, "--programs=/opt/bin") || c.ReadinessProbe != nil {
		t.Errorf("got %+v", c)
	}
	if secret := pod.Volumes[0].Secret; !*secret.Optional || *secret.DefaultMode != 0o444 || !equality.Semantic.DeepEqual(pod.Containers[0], original.Containers[0]) {
		t.Errorf("the database's container is %+v, and the Secret is %+v", pod.Containers[0], secret)
	}
	if mysql, err := Container(pod, "mysql", v1alpha1.ArchiverSidecar{}); err != nil || mysql.Image != "database:1" || !slices.Contains(mysql.Command, "--programs=/opt/bin") {
		t.Errorf("for MySQL, got %+v, %v", mysql, err)
	}
	if Remove(pod); !equality.Semantic.DeepEqual(pod, original) {
		t.Errorf("the pod is %+v after the removal", pod)
	}

	pod.Containers = append(pod.Containers, corev1.Container{Name: Name})
	if Remove(pod); Set(pod, "db", "postgresql", v1alpha1.ArchiverSidecar{}) == nil || len(pod.Containers) != 2 {
		t.Errorf("a user's container of the same name was replaced: %+v", pod.Containers)
	}
}

func TestTheImageFollowsTheGuardsImage(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("0", 64)
	for guard, want := range map[string]string{
		"tripod.dev/guard:1":                     "tripod.dev/archiver:1",
		"mirror.test:5000/a/guard:1" + digest:    "mirror.test:5000/a/archiver:1",
		"mirror.test:5000/tripod-guard":          "mirror.test:5000/tripod-archiver",
		"mirror.test:5000/tripod/guard" + digest: "",
		"mirror.test/tools:1":                    "",
	} {
		pod := guardedPod(t, guard, "")
		if c, err := Container(pod, "postgresql", v1alpha1.ArchiverSidecar{}); c.Image != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", guard, c.Image, err, want)
		}
		if c, err := Container(pod, "postgresql", v1alpha1.ArchiverSidecar{Image: "own"}); c.Image != "own" || err != nil {
			t.Errorf("%s with an override: got %q, %v", guard, c.Image, err)
		}
	}
}

func TestTheDefaultResourcesKeepTheQoSClass(t *testing.T) {
	for database, want := range map[string]string{
		"":                                  `{}`,
		"requests: {cpu: 10m, memory: 8Gi}": `{"requests":{"cpu":"10m","memory":"64Mi"}}`,
		"limits: {memory: 512Mi}":           `{"limits":{"memory":"512Mi"},"requests":{"memory":"64Mi"}}`,
		`limits: {cpu: "4", memory: 8Gi}`:   `{"limits":{"cpu":"1","memory":"1Gi"},"requests":{"cpu":"1","memory":"1Gi"}}`,
	} {
		c, err := Container(guardedPod(t, "guard", database), "postgresql", v1alpha1.ArchiverSidecar{})
		if got, _ := json.Marshal(c.Resources); err != nil || string(got) != want {
			t.Errorf("%q: got %s, %v; want %s", database, got, err, want)
		}
	}
}
