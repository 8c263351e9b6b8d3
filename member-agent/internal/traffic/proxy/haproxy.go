package proxy

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var (
	//go:embed haproxy.cfg
	haproxyConfig string
	//go:embed targets.lua
	haproxyScript string
)

const (
	configDirectory = "/etc/tripod-proxy"
	configFile      = "haproxy.cfg"
	// annotationFile has the pod's AnnotationProxyTargets.
	annotationFile = "annotation"
	// maxTargets leaves half of HAProxy's servers for the sessions of earlier targets.
	maxTargets = 32
)

// Targets are the addresses to which the proxy forwards, by role.
type Targets map[v1alpha1.ClusterServiceRole][]netip.AddrPort

// String is never empty, so that a pod can tell "no targets" from a missing annotation.
func (t Targets) String() string {
	text := "# targets\n"
	for _, role := range []v1alpha1.ClusterServiceRole{v1alpha1.ServicePrimary, v1alpha1.ServiceRead} {
		for _, address := range t[role][:min(len(t[role]), maxTargets)] {
			text += fmt.Sprintln(strings.ToLower(string(role)), address.Addr(), address.Port())
		}
	}
	return text
}

// Port returns the port on which the proxy's pods accept the connections of a role.
func Port(spec *v1alpha1.ServiceProxy, role v1alpha1.ClusterServiceRole) int32 {
	if role == v1alpha1.ServiceRead {
		return spec.Port + 1
	}
	return spec.Port
}

func healthPort(spec *v1alpha1.ServiceProxy) int32 { return spec.Port + 2 }

func configFiles(targets Targets) map[string]string {
	return map[string]string{configFile: haproxyConfig, "targets.lua": haproxyScript, "targets": targets.String()}
}

// environment completes haproxy.cfg. It includes a digest of the files that HAProxy reads only once, so that new files replace the pods.
func environment(spec *v1alpha1.ServiceProxy, directory string, ipv6 bool) []corev1.EnvVar {
	address := "0.0.0.0"
	if ipv6 {
		address = "::"
	}
	return []corev1.EnvVar{
		{Name: "CONFIG_DIRECTORY", Value: directory},
		{Name: "CONFIG_DIGEST", Value: fmt.Sprintf("%.8x", sha256.Sum256([]byte(haproxyConfig+haproxyScript)))},
		{Name: "BIND_ADDRESS", Value: address},
		{Name: "PRIMARY_PORT", Value: fmt.Sprint(Port(spec, v1alpha1.ServicePrimary))},
		{Name: "READ_PORT", Value: fmt.Sprint(Port(spec, v1alpha1.ServiceRead))},
		{Name: "HEALTH_PORT", Value: fmt.Sprint(healthPort(spec))},
	}
}
