package view

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// replicas is how many pods share a Deployment's settings.
const replicas = 10

// digest is text that does not compress, as identifiers and checksums are.
func digest(length int, of ...any) string {
	sum := sha256.Sum256(fmt.Append(nil, of...))
	return hex.EncodeToString(sum[:])[:length]
}

func objectMeta(i int) metav1.ObjectMeta {
	app := "app-" + digest(8, i/replicas)
	return metav1.ObjectMeta{
		Name: fmt.Sprint(app, "-", i), Namespace: fmt.Sprint("team-", i/1000), UID: types.UID(digest(36, "uid", i)),
		CreationTimestamp: metav1.NewTime(time.Unix(1_790_000_000+int64(i), 0)),
		Labels:            map[string]string{"app": app, "app.kubernetes.io/name": app, "pod-template-hash": digest(10, app)},
		Annotations:       map[string]string{"checksum/config": digest(64, app), "prometheus.io/scrape": "true"},
	}
}

// configMap has 1 KB as JSON.
func configMap(i int) *corev1.ConfigMap {
	c := &corev1.ConfigMap{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}, ObjectMeta: objectMeta(i), Data: map[string]string{}}
	for k := range 12 {
		c.Data[fmt.Sprint("setting-", k)] = "https://" + digest(12, i, k) + ".example.test"
	}
	return c
}

// pod is a running pod with two containers, without managed fields.
func pod(i int) *corev1.Pod {
	p := &corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: objectMeta(i)}
	app, started := p.Labels["app"], p.CreationTimestamp
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: app, UID: types.UID(digest(36, app, "owner"))}}
	p.Spec = corev1.PodSpec{
		NodeName: fmt.Sprint("node-", i%5000), ServiceAccountName: app, RestartPolicy: corev1.RestartPolicyAlways, SchedulerName: corev1.DefaultSchedulerName,
		Containers: []corev1.Container{container(app), container(app + "-sidecar")},
		Volumes:    []corev1.Volume{{Name: "scratch", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}}},
	}
	p.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255), StartTime: &started}
	for _, kind := range []corev1.PodConditionType{corev1.PodReadyToStartContainers, corev1.PodInitialized, corev1.PodReady,
		corev1.ContainersReady, corev1.PodScheduled} {
		p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: started})
	}
	for _, c := range p.Spec.Containers {
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, corev1.ContainerStatus{
			Name: c.Name, Ready: true, Image: c.Image, ImageID: c.Image + "@sha256:" + digest(64, c.Image), ContainerID: "containerd://" + digest(64, c.Name, i),
			State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: started}},
		})
	}
	return p
}

func container(name string) corev1.Container {
	probe := &corev1.Probe{TimeoutSeconds: 1, PeriodSeconds: 10, SuccessThreshold: 1, FailureThreshold: 3,
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/healthz", Port: intstr.FromString("http")}}}
	c := corev1.Container{
		Name: name, Image: "registry.example.test/" + name + ":v1.2.3", Args: []string{"--config=/etc/app/config.yaml", "--log-level=info"},
		Ports:         []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}, {Name: "metrics", ContainerPort: 9090}},
		Resources:     corev1.ResourceRequirements{Requests: corev1.ResourceList{"cpu": resource.MustParse("10m"), "memory": resource.MustParse("16Mi")}},
		LivenessProbe: probe, ReadinessProbe: probe, VolumeMounts: []corev1.VolumeMount{{Name: "scratch", MountPath: "/scratch"}},
	}
	for k := range 18 {
		c.Env = append(c.Env, corev1.EnvVar{Name: fmt.Sprint("SETTING_", k), Value: "value-" + digest(12, name, k)})
	}
	return c
}

// managedFields bring a pod to 10 KB as JSON.
func managedFields() []metav1.ManagedFieldsEntry {
	var fields []string
	for k := range 70 {
		fields = append(fields, fmt.Sprintf(`"k:{\"name\":\"SETTING_%d\"}":{".":{},"f:name":{},"f:value":{}}`, k))
	}
	return []metav1.ManagedFieldsEntry{{
		Manager: "kube-controller-manager", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", FieldsType: "FieldsV1",
		FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:containers":{"f:env":{` + strings.Join(fields, ",") + `}}}}`),
	}}
}
