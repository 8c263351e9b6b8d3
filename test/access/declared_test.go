package access

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (f *fleet) declaredArrives(t *testing.T) {
	f.root.creates(t, manifest("Namespace declared", ""))
	for _, kind := range []string{"Deployment", "DaemonSet", "Job", "Service", "PersistentVolumeClaim"} {
		f.root.creates(t, manifest("Placement declared/"+strings.ToLower(kind), placing(kind, "", "clusters: {names: [north-1]}")))
	}
	t.Run("C6 replicas that are left out are the cluster's", f.replicasAreTheClusters)
	t.Run("C7 C8 a volume and an address stay pinned", func(t *testing.T) {
		f.root.creates(t, manifest("Service declared/pinned", "spec: {clusterIP: 10.96.77.7, ports: [{port: 80}]}"),
			manifest("PersistentVolumeClaim declared/orders", "spec: {accessModes: [ReadWriteMany], volumeName: nfs, resources: {requests: {storage: 1Gi}}}"))
		f.north.awaits(t, "PersistentVolumeClaim declared/orders", `"volumeName":"nfs"`)
		hasNot(t, f.north.awaits(t, "Service declared/pinned", `"clusterIP":"10.96.77.7"`), "f:sessionAffinity", "f:ipFamil", "filled-in")
	})
	t.Run("C12 a doubled name arrives, and can change", f.doubledArrives)
	t.Run("C23 the cluster counts a DaemonSet's generations", func(t *testing.T) {
		f.root.creates(t, manifest("DaemonSet declared/everywhere", workload("")))
		hasNot(t, f.north.awaits(t, "DaemonSet declared/everywhere", there), "f:deprecated.daemonset")
	})
	t.Run("C5 C23 C27 a Job runs once for each template", f.jobRunsOnce)
}

func (f *fleet) replicasAreTheClusters(t *testing.T) {
	const web = "Deployment declared/web"
	f.root.creates(t, manifest(web, workload("")))
	hasNot(t, f.north.awaits(t, web, there), "f:replicas", "f:imagePullPolicy", "f:revisionHistoryLimit")
	must(t, f.north.patch(t.Context(), web, "{spec: {replicas: 4}}", "scale"))
	must(t, f.root.patch(t.Context(), web, "{spec: {minReadySeconds: 1}}"))
	contains(t, f.north.awaits(t, web, `"minReadySeconds":1`), `"replicas":4`)

	deployments := kubernetes.NewForConfigOrDie(f.hub.admin).AppsV1().Deployments("declared")
	eventually(t, "a client writes back what it has read", func(ctx context.Context) error {
		read, err := deployments.Get(ctx, "web", metav1.GetOptions{})
		if read.Spec.MinReadySeconds = 2; err == nil {
			_, err = deployments.Update(ctx, read, metav1.UpdateOptions{})
		}
		return err
	})
	contains(t, f.north.awaits(t, web, `"minReadySeconds":2`), `"replicas":4`)

	for _, n := range []string{"3", "1"} {
		must(t, f.root.patch(t.Context(), web, "{spec: {replicas: "+n+"}}", "scale"))
		f.north.awaits(t, web, `"replicas":`+n)
	}
	must(t, f.root.patch(t.Context(), web, "{spec: {replicas: 1, minReadySeconds: 3}}"))
	f.north.awaits(t, web, `"minReadySeconds":3`)
	must(t, f.north.patch(t.Context(), web, "{spec: {replicas: 4}}", "scale"))
	f.north.awaits(t, web, `"replicas":1`)
}

func (f *fleet) doubledArrives(t *testing.T) {
	const doubled = "Deployment declared/doubled"
	body := strings.Replace(workload("hostname: first, subdomain: second"), "image: a", "image: a, env: [{name: P, value: a}, {name: P, value: $(P)b}]", 1)
	f.root.creates(t, manifest(doubled, body))
	f.north.awaits(t, doubled, `[{"name":"P","value":"a"},{"name":"P","value":"$(P)b"}]`)
	must(t, f.north.patch(t.Context(), doubled, "{spec: {replicas: 4}}", "scale"))
	must(t, f.root.patch(t.Context(), doubled, "{spec: {minReadySeconds: 1, template: {spec: {hostname: null}}}}"))
	hasNot(t, f.north.awaits(t, doubled, `"minReadySeconds":1`), "first", `"replicas":1`)
	must(t, f.root.patch(t.Context(), doubled, "{spec: {template: {spec: {subdomain: null, containers: [{name: a, image: a}]}}}}"))
	hasNot(t, f.north.awaits(t, doubled, `"securityContext":{},"terminationGrace`), `"env"`, `"replicas":1`)
	must(t, f.root.delete(t.Context(), doubled))
	f.north.awaits(t, doubled, gone)
}

func (f *fleet) jobRunsOnce(t *testing.T) {
	const migrate = "Job declared/migrate"
	remove := func(a *actor) {
		jobs, _ := a.at(manifest(migrate, ""))
		must(t, client.IgnoreNotFound(jobs.Delete(t.Context(), "migrate", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})))
	}
	for round := range 7 {
		remove(f.root)
		f.root.creates(t, manifest(migrate,
			fmt.Sprintf("spec: {template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Never, containers: [{name: a, image: round-%d}]}}}", round)))
		if round%3 == 0 {
			hasNot(t, f.north.awaits(t, migrate, fmt.Sprint("round-", round)), "f:controller-uid")
		}
	}
	remove(f.north)
	must(t, f.root.patch(t.Context(), "Placement declared/job", "{spec: {whenRemoved: DeleteAll}}"))
	var edited v1alpha1.Placement
	must(t, json.Unmarshal([]byte(f.root.awaits(t, "Placement declared/job", there)), &edited))
	f.root.awaits(t, "Placement declared/job", fmt.Sprintf(`"observedGeneration":%d,"reason":"Applied"`, edited.Generation))
	f.north.lacks(t, migrate)
}

func hasNot(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Contains(text, part) {
			t.Errorf("%q is in:\n%s", part, text)
		}
	}
}
