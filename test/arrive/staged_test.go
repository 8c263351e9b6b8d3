package arrive

import (
	"encoding/base64"
	"strings"
	"testing"
)

func stagedBy(trigger string) string {
	return ` patch placement all --type=merge -p {"spec":{"release":{"trigger":"` + trigger + `","debounceSeconds":1,"minHealthySeconds":1}}}`
}

const images = " get replicasets -o jsonpath={..image}"

func (s *server) omits(t *testing.T, line string, parts ...string) {
	t.Helper()
	out := s.does(t, line)
	for _, part := range parts {
		if strings.Contains(out, part) {
			t.Fatalf("%s shows %q in %s:\n%s", line, part, s.name, out)
		}
	}
}

// stagedHelmUpgrade checks that deployment tools end with the result of an automatic release.
func (f *fleet) stagedHelmUpgrade(t *testing.T) {
	namespace := f.newNamespace(t)
	kubectl, helm := "kubectl -n "+namespace, "helm upgrade --install shop testdata/shop --wait=watcher -n "+namespace
	for _, image := range []string{"migrate", "first", brokenImage} {
		f.north.pulls(namespace, image)
		f.south.pulls(namespace, image)
	}
	f.hub.put(t, namespace, placementOf("Duplicate", "apps/v1 Deployment", "batch/v1 Job", "v1 Service", "policy/v1 PodDisruptionBudget"))
	f.hub.does(t, kubectl+stagedBy("Automatic"))
	must(t, <-f.hub.waits(t, helm).ended)
	f.hub.shows(t, "tripodctl release status all -n "+namespace, "is released")

	upgrade := f.hub.waits(t, helm+" --set image=second")
	f.north.awaitPod(t, namespace, "second")
	objects, err := objectsOf(file(t, workload("Deployment", "second")))
	must(t, err)
	objects[0].SetNamespace(namespace)
	web := f.hub.holds(t, objects[0])
	f.south.omits(t, kubectl+images, "second")
	f.north.pulls(namespace, "second")
	f.south.awaitPod(t, namespace, "second")
	f.alwaysSince(t, web, underWay)
	upgrade.stillWaits(t)
	f.south.pulls(namespace, "second")
	must(t, <-upgrade.ended)
	f.becomes(t, web, ended)

	f.hub.does(t, kubectl+` patch placement all --type=merge -p {"spec":{"release":{"progressDeadlineSeconds":2}}}`)
	f.hub.fails(t, helm+" --no-hooks --set image=broken --timeout="+patience.String(), "Progress deadline exceeded")
	f.becomes(t, web, failed)
	f.north.shows(t, kubectl+" get deployment web -o jsonpath={..image}", "second")
	f.south.omits(t, kubectl+images, brokenImage)
	f.hub.shows(t, kubectl+" get events", "ReleaseFailed")
	f.hub.fails(t, "tripodctl release rollback all -n "+namespace, "already rolled back")
	f.hub.does(t, kubectl+" rollout undo deployment/web")
	f.becomes(t, web, ended)
}

func (f *fleet) manualReleaseAndRollback(t *testing.T) {
	namespace := f.newNamespace(t)
	kubectl, release := "kubectl -n "+namespace, func(verb string) string { return "tripodctl release " + verb + " all -n " + namespace }
	encoded := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	secret := func(password string) string {
		return "---\n{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: " + password + "}}\n"
	}
	const claim = "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {tripod.dev/when-removed: Delete}}, " +
		"spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}\n"
	everything := kubectl + " get secrets,configmaps,deployments -o yaml"
	f.north.pulls(namespace, "first")
	f.south.pulls(namespace, "first")
	f.hub.applies(t, namespace, workload("Deployment", "first", "replicas: 1")+secret("old-password")+configMap("removed")+
		placementOf("Duplicate", "apps/v1 Deployment", "v1 Secret", "v1 ConfigMap", "v1 PersistentVolumeClaim"))
	must(t, <-f.hub.waits(t, kubectl+" rollout status deployment/web").ended)
	pod := strings.TrimSpace(f.north.does(t, kubectl+" get pods -o name"))
	f.hub.fails(t, release("status"), "not staged")
	f.hub.does(t, kubectl+stagedBy("Manual"))
	f.hub.shows(t, release("status"), "revision 1 is released")

	f.hub.applies(t, namespace, secret("new-password")+configMap("added"))
	f.hub.does(t, kubectl+" delete configmap removed")
	f.hub.does(t, kubectl+` patch placement all --type=merge -p {"spec":{"overrides":[{"clusters":{},"patches":[`+
		`{"kind":"Secret","jsonPatch":[{"op":"add","path":"/data/extra","value":"`+encoded("overridden")+`"}]}]}]}}`)
	f.hub.shows(t, release("diff"), "+  name: added", "-  name: removed", "+  password: '*** (after)'", "overrides[0].patches[0]")
	f.hub.omits(t, release("diff"), "-password", encoded("old-password"), encoded("new-password"), encoded("overridden"))
	f.hub.does(t, kubectl+" scale deployment/web --replicas=2")
	f.north.shows(t, everything, "replicas: 2", "name: removed", encoded("old-password"))
	f.north.omits(t, everything, "name: added", encoded("overridden"), "tripod-revision")

	must(t, <-f.hub.waits(t, release("start")).ended)
	f.hub.shows(t, release("status"), "Pods are not restarted")
	f.south.shows(t, everything, "name: added", encoded("new-password"), encoded("overridden"))
	f.north.omits(t, everything, "name: removed")
	must(t, <-f.hub.waits(t, release("rollback")).ended)
	f.south.shows(t, everything, "replicas: 2", "name: removed", encoded("old-password"))
	f.north.omits(t, everything, "name: added", encoded("overridden"))

	// The claim is never bound, so its release stays in the first stage.
	f.hub.applies(t, namespace, claim)
	f.hub.does(t, release("start --wait=false"))
	f.north.shows(t, kubectl+" get pvc", "data")
	must(t, <-f.hub.waits(t, release("rollback")).ended)
	f.hub.shows(t, kubectl+" get placement all -o jsonpath={.status.leftBehind}", "holds data")
	f.hub.shows(t, release("history"), "Aborted", "north,south", "changed Secret/login")

	unstage := kubectl + ` patch placement all --type=merge -p {"spec":{"release":null}}`
	f.hub.fails(t, unstage, "tripodctl release start")
	f.hub.does(t, kubectl+" annotate placement all tripod.dev/deploy-unreleased=true")
	f.hub.does(t, unstage)
	f.north.shows(t, everything, "name: added", encoded("new-password"))
	f.hub.shows(t, kubectl+" get deployment web -o jsonpath={.status}", "NewReplicaSetAvailable")
	must(t, <-f.hub.waits(t, kubectl+" rollout status deployment/web").ended)
	f.north.does(t, kubectl+" get "+pod)
}
