package proxy

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"text/template"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// A pooler is a PgBouncer in front of the pod's HAProxy. Decision 0078 explains the design.

var (
	//go:embed pgbouncer.ini
	poolerConfigText string
	//go:embed pooler.lua
	poolerScript string

	poolerConfig = template.Must(template.New("").Parse(poolerConfigText))
	// A proxy without a pooler keeps its files, because a change would replace its pods. Pods of both kinds share the
	// ConfigMap during a rollout, so these files have names of their own.
	pooledHAProxyConfig = strings.NewReplacer(
		"/targets.lua", "/"+poolerScriptFile,
		`"${BIND_ADDRESS}:${PRIMARY_PORT}" v4v6`, `"127.0.0.1:${POOLER_TARGET_PORT}"`,
		"{ nbsrv(ready) eq 0 }\n", "{ nbsrv(ready) eq 0 }\n  http-request use-service lua.paused if { path /paused }\n",
	).Replace(haproxyConfig)
)

const (
	poolerContainer                                      = "pgbouncer"
	poolerConfigFile, poolerScriptFile, pooledConfigFile = "pgbouncer.ini", "pooler.lua", "haproxy-pooler.cfg"
	// The agent asks the pods every pauseInterval until they have paused.
	pauseInterval, pauseTimeout = 30 * time.Millisecond, 500 * time.Millisecond
)

// poolerLayout holds the directories of a pod with a pooler.
type poolerLayout struct{ SecretDirectory, SocketDirectory string }

var podLayout = poolerLayout{"/etc/tripod-pooler", "/run/tripod-pooler"}

func poolerTargetPort(spec *v1alpha1.ServiceProxy) int32 { return spec.Port + 3 }

func (l poolerLayout) files(spec *v1alpha1.ServiceProxy) map[string]string {
	var ini strings.Builder
	_ = poolerConfig.Execute(&ini, struct { // the template reads only these fields
		poolerLayout
		*v1alpha1.ProxyPooler
		Port, HAProxyPort int32
	}{l, spec.Pooler, spec.Port, poolerTargetPort(spec)})
	return map[string]string{poolerConfigFile: ini.String(), poolerScriptFile: haproxyScript + poolerScript, pooledConfigFile: pooledHAProxyConfig}
}

func (l poolerLayout) environment(spec *v1alpha1.ServiceProxy) []corev1.EnvVar {
	return []corev1.EnvVar{
		{Name: "POOLER_DIGEST", Value: fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, l.files(spec))))},
		{Name: "POOLER_SOCKET", Value: path.Join(l.SocketDirectory, fmt.Sprint(".s.PGSQL.", spec.Port))},
		{Name: "POOLER_TARGET_PORT", Value: fmt.Sprint(poolerTargetPort(spec))},
	}
}

// addPooler changes a pod whose only container is HAProxy. PgBouncer takes over the primary's port.
func addPooler(pod *corev1.PodSpec, spec *v1alpha1.ServiceProxy) {
	haproxy := &pod.Containers[0]
	haproxy.VolumeMounts = append(haproxy.VolumeMounts, corev1.VolumeMount{Name: "console", MountPath: podLayout.SocketDirectory})
	pooler := *haproxy.DeepCopy()
	haproxy.Command[len(haproxy.Command)-1] = path.Join(configDirectory, pooledConfigFile)
	haproxy.Env, haproxy.Ports = append(haproxy.Env, podLayout.environment(spec)...), haproxy.Ports[1:]

	pooler.Name, pooler.Image, pooler.Env, pooler.Ports = poolerContainer, spec.Pooler.Image, nil, pooler.Ports[:1]
	pooler.Command = []string{"pgbouncer", path.Join(configDirectory, poolerConfigFile)}
	pooler.VolumeMounts = append(pooler.VolumeMounts, corev1.VolumeMount{Name: "pooler", MountPath: podLayout.SecretDirectory, ReadOnly: true})
	pooler.ReadinessProbe.ProbeHandler = corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(spec.Port)}}
	// The kubelet names a missing key in an Event, whereas PgBouncer would start without users.
	secret := &corev1.SecretVolumeSource{SecretName: spec.Pooler.SecretName}
	for _, key := range []string{"userlist.txt", "tls.crt", "tls.key", "database-ca.crt"} {
		if key != "database-ca.crt" || spec.Pooler.ServerTLS != v1alpha1.PoolerRequiresTLS {
			secret.Items = append(secret.Items, corev1.KeyToPath{Key: key, Path: key})
		}
	}
	pod.Containers = append(pod.Containers, pooler)
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "pooler", VolumeSource: corev1.VolumeSource{Secret: secret}},
		corev1.Volume{Name: "console", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
}

// podFiles returns the content of the proxy's ConfigMap.
func podFiles(spec *v1alpha1.ServiceProxy, targets Targets) map[string]string {
	files := configFiles(targets)
	if spec.Pooler != nil {
		maps.Copy(files, podLayout.files(spec))
	}
	return files
}

// pauseID is empty unless the poolers must pause. An agent that is cut off from the hub would never learn of the pause's end.
func pauseID(p *reconcile.Pass) string {
	if p.Service.Pooler() == nil || !p.HubCurrent {
		return ""
	}
	return p.Service.Status.PoolerPause
}

// annotation returns the value of a pod's AnnotationProxyTargets.
func annotation(targets Targets, pauseID string) string {
	if pauseID == "" {
		return targets.String()
	}
	return targets.String() + "pause " + pauseID + "\n"
}

// poolerStatus asks the pods whether they have paused, and requests another pass until they have.
func poolerStatus(ctx context.Context, p *reconcile.Pass, pods []*corev1.Pod, publishErr error) *v1alpha1.PoolerStatus {
	id := pauseID(p)
	if p.Service.Pooler() == nil {
		return nil
	}
	// Once the route is suspended, the move no longer waits for an answer, and the next pass must not be delayed.
	if id == "" || p.Service.Status.Suspended {
		return &v1alpha1.PoolerStatus{}
	}
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(parallelPatches)
	for _, pod := range pods {
		if slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == poolerContainer }) {
			group.Go(func() error { return awaitPause(ctx, pod.Name, healthAddress(p.Service.Spec.Proxy, pod).String(), id) })
		}
	}
	if err := errors.Join(publishErr, group.Wait()); err != nil {
		p.Requeue(pauseInterval)
		return &v1alpha1.PoolerStatus{Message: fmt.Sprintf("%.1000s", err)}
	}
	return &v1alpha1.PoolerStatus{PausedFor: id}
}

func awaitPause(ctx context.Context, pod, address, id string) error {
	var last *pauseState
	for {
		state, err := readPause(ctx, address)
		switch {
		case err == nil && state.pausedFor == id:
			return nil
		case err == nil:
			last = &state
		case last != nil && ctx.Err() != nil:
			return fmt.Errorf("pod %s %s", pod, cmp.Or(last.obstacle, "has not received the request from its kubelet"))
		default:
			return fmt.Errorf("the agent cannot reach pod %s at %s. Check that no firewall or network policy blocks it", pod, address)
		}
		_ = retry.Sleep(ctx, pauseInterval)
	}
}

// pauseState is a pod's answer. pausedFor is the ID of the pause for which it has drained, and obstacle says why a drain is not over.
type pauseState struct{ pausedFor, obstacle string }

func readPause(ctx context.Context, address string) (pauseState, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/paused", nil)
	if err != nil {
		return pauseState{}, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return pauseState{}, err
	}
	defer response.Body.Close()
	id, err := io.ReadAll(io.LimitReader(response.Body, 128))
	return pauseState{string(id), response.Header.Get("Obstacle")}, err
}
