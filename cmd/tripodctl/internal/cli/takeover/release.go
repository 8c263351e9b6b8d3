package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/internal/guardpod"
)

//go:embed release.sh
var releaseScript string

// The first container of the release pod ends with exitUntouched if no guard has run on the volume.
// The rollback then does not depend on the guard's image, which may be what has failed.
const (
	probeContainer = "tripod-probe"
	probeScript    = `[ -e "$1/tripod" ] || { [ ! -e "$2/PG_VERSION" ] && [ ! -f "$2/ibdata1" ]; } || exit 3`
	exitUntouched  = 3
)

// releaseVolume replaces the database's pod with one that moves the data directory back.
func (t *rollback) releaseVolume(ctx context.Context, original *appsv1.StatefulSet) error {
	there := t.clusters[t.Cluster]
	pod, err := t.releasePod(original)
	if err != nil {
		return err
	}
	if err := procedure.DeleteAndAwait(ctx, there, &corev1.Pod{ObjectMeta: t.named(pod.Name)}); err != nil {
		return err
	}
	if err := there.Create(ctx, pod); err != nil {
		return fmt.Errorf("cannot create the pod that moves the data directory back: %w", err)
	}
	var failure error
	describe := fmt.Sprintf("kubectl --context %s -n %s describe pod %s", t.Cluster, pod.Namespace, pod.Name)
	if err := procedure.AwaitObject(ctx, there, pod, "the data directory is moved back (see "+describe+")", func() (done bool) {
		done, failure = releaseResult(pod, t.container)
		return done
	}); err != nil {
		return err
	}
	if failure != nil {
		return failure
	}
	return procedure.DeleteAndAwait(ctx, there, pod)
}

// releaseResult reads the containers' states, because an injected sidecar may keep the pod running.
func releaseResult(pod *corev1.Pod, container string) (done bool, _ error) {
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		switch end := status.State.Terminated; {
		case end == nil:
		case status.Name == probeContainer && end.ExitCode == exitUntouched, status.Name == container && end.ExitCode == 0:
			return true, nil
		case end.ExitCode != 0:
			return true, fmt.Errorf("cannot move the data directory back to its original path. Container %s exited with code %d: %s",
				status.Name, end.ExitCode, strings.TrimSpace(end.Message))
		}
	}
	return false, nil
}

// releasePod has the name of the database's pod, so the two never exist together, and no labels, so
// neither the StatefulSet nor a Service selects it. It mounts only the persistent volumes.
func (t *rollback) releasePod(original *appsv1.StatefulSet) (*corev1.Pod, error) {
	spec := podSpecOf(t.guarded)
	install := slices.IndexFunc(spec.InitContainers, func(c corev1.Container) bool { return c.Name == installContainer })
	former := containerNamed(original.Spec.Template.Spec.Containers, t.container)
	guard := spec.Containers[0]
	if install < 0 || former == nil || len(guard.Command) < 2 {
		return nil, fmt.Errorf("cannot roll back, because the containers of StatefulSet %s were edited in the hub. "+
			"Restore the containers' previous names and commands", t.Set)
	}
	unneeded := func(name string) bool { return name != volumeProgram && !persistent(t.guarded, name) }
	spec.Volumes = slices.DeleteFunc(spec.Volumes, func(v corev1.Volume) bool { return unneeded(v.Name) })
	release := corev1.Container{
		Name: guard.Name, Image: former.Image, ImagePullPolicy: corev1.PullIfNotPresent, Env: guard.Env, EnvFrom: guard.EnvFrom,
		SecurityContext: guard.SecurityContext, Resources: corev1.ResourceRequirements{Limits: guard.Resources.Limits, Requests: guard.Resources.Requests},
		VolumeMounts:             slices.DeleteFunc(guard.VolumeMounts, func(m corev1.VolumeMount) bool { return unneeded(m.Name) }),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
	probe := *release.DeepCopy()
	probe.VolumeMounts = slices.DeleteFunc(probe.VolumeMounts, guardpod.IsPasswdMount) // The next init container creates that file.
	probe.Name, probe.Command = probeContainer, []string{"sh", "-c", literal(probeScript), "sh", literal(t.layout.volume), literal(t.layout.data)}
	release.Command = slices.Concat([]string{"sh", "-c", literal(releaseScript), "sh", literal(t.layout.volume), guard.Command[0], "release"},
		guard.Command[2:], guard.Args)
	spec.InitContainers, spec.Containers = []corev1.Container{probe, spec.InitContainers[install]}, []corev1.Container{release}
	spec.RestartPolicy, spec.ReadinessGates = corev1.RestartPolicyNever, nil
	return &corev1.Pod{ObjectMeta: t.named(t.pod().Name), Spec: *spec}, nil
}
