package drill

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

const (
	podName       = "drill"
	runAnnotation = "tripod.dev/run"
	uidAnnotation = "tripod.dev/run-uid"
	drillLabel    = netpolicy.LabelDrill
	programs      = "/tripod"
	// shortest is the least time after which a pod is ended that nobody asks for.
	shortest = 15 * time.Minute
	// lastWords is how much sooner the guard in the pod gives up, to say why.
	lastWords = time.Minute
)

func namespaceOf(o Order) *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: o.Place(),
		Labels: map[string]string{"app.kubernetes.io/managed-by": "tripod-agent", drillLabel: "true"},
		Annotations: map[string]string{runAnnotation: o.Run, uidAnnotation: o.RunUID, "tripod.dev/dataset": o.Namespace + "/" + o.Dataset,
			"tripod.dev/incarnation": strconv.FormatUint(o.Incarnation, 10)}}}
}

// secretOf holds what a base copy needs and no more.
func secretOf(o Order, from *corev1.Secret) *corev1.Secret {
	data := map[string][]byte{}
	for _, name := range o.SecretKeys {
		data[name] = from.Data[name]
	}
	if o.TLS != nil {
		data[dbtls.MaterialKey] = o.TLS
	}
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: podName, Namespace: o.Place()}, Data: data}
}

// podOf takes images, rights and requests from the pods that run the standby.
func podOf(o Order, set *appsv1.StatefulSet) (*corev1.Pod, error) {
	template := set.Spec.Template.Spec
	if len(template.InitContainers) == 0 || len(template.Containers) == 0 {
		return nil, fmt.Errorf("a drill requires StatefulSet %s/%s to have an init container that installs tripod-guard, and a database container. "+
			"See deploy/ledger for an example",
			set.Namespace, set.Name)
	}
	install, database := template.InitContainers[0], template.Containers[0]
	mounts := func(readOnly bool) []corev1.VolumeMount {
		return []corev1.VolumeMount{{Name: "tripod", MountPath: programs, ReadOnly: readOnly}}
	}
	timeout := max(o.Timeout, shortest)
	no, end := false, int64(timeout.Seconds())
	empty := corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: podName, Namespace: o.Place(), Labels: map[string]string{drillLabel: "true"}},
		Spec: corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyNever, ActiveDeadlineSeconds: &end, AutomountServiceAccountToken: &no, EnableServiceLinks: &no,
			NodeSelector: template.NodeSelector, Tolerations: template.Tolerations,
			InitContainers: []corev1.Container{{Name: "guard", Image: install.Image, ImagePullPolicy: install.ImagePullPolicy, Resources: database.Resources,
				Command: []string{"/tripod-guard", "install", programs + "/tripod-guard"}, SecurityContext: install.SecurityContext, VolumeMounts: mounts(false)}},
			Containers: []corev1.Container{{Name: podName, Image: database.Image, ImagePullPolicy: database.ImagePullPolicy,
				Command:         []string{programs + "/tripod-guard", "drill", "--source=" + o.Source, "--volume=/var/lib/tripod-drill", "--secrets=/etc/tripod-db"},
				Args:            append(optionFlags(o.Options), "--timeout="+(timeout-lastWords).String()),
				Env:             []corev1.EnvVar{{Name: guard.DriverVariable, Value: o.Driver}},
				SecurityContext: database.SecurityContext, Resources: database.Resources,
				VolumeMounts: append(mounts(true), corev1.VolumeMount{Name: "copy", MountPath: "/var/lib/tripod-drill"},
					corev1.VolumeMount{Name: "credentials", MountPath: "/etc/tripod-db", ReadOnly: true})}},
			Volumes: []corev1.Volume{{Name: "tripod", VolumeSource: empty}, {Name: "copy", VolumeSource: empty},
				{Name: "credentials", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: podName}}}},
		},
	}
	runLikeStandby(&pod.Spec, &template)
	return pod, nil
}

func optionFlags(options map[string]string) []string {
	var args []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		args = append(args, "--option="+name+"="+options[name])
	}
	return args
}
