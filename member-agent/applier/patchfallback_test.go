package applier

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// workload returns the spec of a workload with more fields, and with more fields in its pod.
func workload(fields, pod, container string) string {
	return fmt.Sprintf("selector: {matchLabels: {app: db}}, template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: i, %s}], %s}}, %s",
		container, pod, fields)
}

// The edits are those in which the API server defaults a field because of another field's value.
// After each one, the object must be what the cluster makes of the new manifest alone.
func TestNoDefaultOfTheClusterBlocksAnEdit(t *testing.T) {
	const (
		ports    = "ports: [{port: 80}], "
		cron     = "schedule: '@daily', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}], volumes: [{name: v, %s}]}}}}"
		balancer = ports + "type: LoadBalancer"
	)
	m := newMember(t)
	for i, c := range []struct{ kind, from, to, field string }{
		{"apps/v1 Deployment", workload("", "", ""), workload("strategy: {type: Recreate}", "", ""), "strategy"},
		{"apps/v1 StatefulSet", workload("", "", ""), workload("updateStrategy: {type: OnDelete}", "", ""), "updateStrategy"},
		{"apps/v1 DaemonSet", workload("", "", ""), workload("updateStrategy: {type: OnDelete}", "", ""), "updateStrategy.type"},
		{"apps/v1 DaemonSet", workload("", "", ""), workload("updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}", "", ""), "updateStrategy"},
		{"apps/v1 Deployment", workload("", "volumes: [{name: v}]", ""), workload("", "volumes: [{name: v, configMap: {name: c}}]", ""), "template"},
		{"apps/v1 Deployment", workload("", "volumes: [{name: v, secret: {secretName: s}}]", ""),
			workload("", "volumes: [{name: v, configMap: {name: c}}]", ""), "template"},
		{"apps/v1 Deployment", workload("", "", "readinessProbe: {httpGet: {port: 80}}"), workload("", "", "readinessProbe: {tcpSocket: {port: 80}}"), "template"},
		{"apps/v1 Deployment", workload("", "", "lifecycle: {preStop: {httpGet: {port: 80}}}"),
			workload("", "", "lifecycle: {preStop: {exec: {command: [a]}}}"), "template"},
		{"apps/v1 Deployment", workload("", "", "env: [{name: A, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]"),
			workload("", "", "env: [{name: A, value: a}]"), "template"},
		{"apps/v1 Deployment", workload("", "serviceAccountName: a", ""), workload("", "serviceAccountName: b", ""), "template"},
		{"batch/v1 CronJob", fmt.Sprintf(cron, ""), fmt.Sprintf(cron, "configMap: {name: c}"), "jobTemplate"},
		{"v1 Service", ports, "type: ExternalName, externalName: db.example.test", "type"},
		{"v1 Service", ports + "type: NodePort", ports, "ports"},
		{"v1 Service", balancer, ports + "type: NodePort", "allocateLoadBalancerNodePorts"},
		{"v1 Service", balancer + ", externalTrafficPolicy: Local", balancer, "healthCheckNodePort"},
		{"v1 Service", balancer, ports, "externalTrafficPolicy"},
		{"v1 Service", ports + "sessionAffinity: ClientIP", ports, "sessionAffinityConfig"},
		{"autoscaling/v2 HorizontalPodAutoscaler", "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}, maxReplicas: 3",
			"scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}, maxReplicas: 3, metrics: [{type: Resource, " +
				"resource: {name: memory, target: {type: AverageValue, averageValue: 1Gi}}}]", "metrics"},
	} {
		version, kind, _ := strings.Cut(c.kind, " ")
		name := fmt.Sprint("edited-", i)
		for step, spec := range []string{c.from, c.to, c.from} {
			var content map[string]any
			if err := yaml.Unmarshal([]byte("spec: {"+spec+"}"), &content); err != nil {
				t.Fatal(err)
			}
			wish, manifest := m.wish(version, kind, name, content), &unstructured.Unstructured{Object: content}
			manifest.SetLabels(map[string]string{"step": fmt.Sprint(step)}) // as the hub's revision annotation would differ
			wish.Manifest, _ = manifest.MarshalJSON()
			m.order("fleet", wish)
			if got := m.answer(name, "is answered", func(*agentv1.AppliedObject) bool { return true }); !got.Applied {
				t.Errorf("%s with %s: %s", kind, spec, got.Message)
				break
			}
			resource, _ := meta.UnsafeGuessKindToResource(manifest.GroupVersionKind())
			objects := m.dynamic.Resource(resource).Namespace("pay")
			live, err := objects.Get(t.Context(), name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			manifest.SetName("fresh")
			fresh, err := objects.Create(t.Context(), manifest, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			if err != nil {
				t.Fatal(err)
			}
			got, _, _ := unstructured.NestedFieldNoCopy(live.Object, strings.Split("spec."+c.field, ".")...)
			want, _, _ := unstructured.NestedFieldNoCopy(fresh.Object, strings.Split("spec."+c.field, ".")...)
			if diff := cmp.Diff(want, got); diff != "" && (spec == c.to || kind != "Service") { // A Service allocates ports.
				t.Errorf("%s with %s (-want +got):\n%s", kind, spec, diff)
			}
		}
	}
}
