package install

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// One API server has the rules of GKE, OpenShift and Pod Security at once. Each rule
// refuses a pod before the charts' pods pass them all.
func TestTheVendorsAdmitThePods(t *testing.T) {
	p := newPerson(t)
	config := kubeapi.Start(t, "--admission-control-config-file", must(filepath.Abs("testdata/gke.yaml")))
	pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(agent.Namespace)
	kubectl := "kubectl --insecure-skip-tls-verify --server " + config.Host + " --token " + config.BearerToken
	expect := func(pod *corev1.Pod, want string) {
		t.Helper()
		hubprocess.Eventually(t, time.Minute, want, func(ctx context.Context) error {
			got := "admitted"
			if _, err := pods.Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}); err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, want) {
				return fmt.Errorf("got %s", got)
			}
			return nil
		})
	}
	agentPod := func(values string) *corev1.Pod { return podOf(t, render(joining+values), "Deployment/tripod-agent") }
	hubPod := func(flags string) *corev1.Pod {
		pod := podOf(t, p.run(templateHub+flags), "StatefulSet/tripod-hub")
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "data"})
		return pod
	}

	p.write("agent.yaml", render(joining+"podSecurity: restricted\npriorityQuota: false"))
	p.run(kubectl + ` apply -f agent.yaml -f "$SOURCE/test/install/testdata/openshift.yaml"`)
	expect(agentPod(""), "insufficient quota to match these scopes")
	expect(agentPod("priorityClassName: ''"), "admitted")

	p.write("agent.yaml", render(joining+"podSecurity: restricted"))
	p.run(kubectl + " apply -f agent.yaml")
	// No controller runs here to count the quota.
	p.run(kubectl + ` -n tripod-system patch quota tripod-agent --subresource status -p '{"status":{"hard":{"pods":"1k"},"used":{"pods":"0"}}}'`)
	expect(agentPod("podSecurityContext: {runAsUser: 65532}"), "must be in the ranges")
	expect(agentPod("podSecurityContext: {seccompProfile: null}"), "violates PodSecurity")
	expect(hubPod(""), "not an allowed group")
	expect(agentPod(""), "admitted")
	expect(hubPod("--api-versions security.openshift.io/v1"), "admitted")
}
