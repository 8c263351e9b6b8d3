package arrive

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const (
	asAgent = " --as system:serviceaccount:tripod-system:tripod-agent"
	// The API server names the webhook or the policy that has rejected a request.
	byWebhook, byPolicy, byDependencies = "statefulsets.agent.tripod.dev", "tripod-agent-statefulsets", "tripod-agent-dependencies"
	byServices                          = "tripod-agent-services"
)

// TestPipelinesDoNotStopAProtectedDatabase runs one API server and one agent, whose hub is down.
func TestPipelinesDoNotStopAProtectedDatabase(t *testing.T) {
	exhaustive.Only(t)
	dir, admin := t.TempDir(), kubeapi.Start(t)
	writeKubeconfig(t, filepath.Join(dir, "north"), admin.Host, admin.BearerToken)
	s, addresses := connect(t, dir, "north"), freeport.Addresses(t, 2)
	manifest, err := agent.Render(agent.Params{Cluster: "north", Hub: addresses[:1], Token: "north.abcdef.0123456789abcdef." + strings.Repeat("ab", 32)})
	must(t, err)
	// No pod runs here, so the webhook's Service leads to the port on which the agent will listen.
	_, port, _ := net.SplitHostPort(addresses[1])
	s.applies(t, "", strings.ReplaceAll(string(manifest), "name: tripod-agent-webhook, path:", "name: tripod-agent-webhook, port: "+port+", path:"))
	s.does(t, "kubectl -n tripod-system delete service tripod-agent-webhook")
	s.does(t, "kubectl -n tripod-system create service externalname tripod-agent-webhook --external-name localhost")

	t.Run("without an agent", func(t *testing.T) {
		p := s.newPipeline(t, "policy")
		p.protect(t, "kubectl apply -f")
		s.shows(t, "kubectl apply --dry-run=server -n policy -f "+file(t, p.manifests("2")), byPolicy)
		s.shows(t, "kubectl scale --dry-run=server -n policy statefulset/postgres --replicas=0", byDependencies)
		p.deploys(t, "kubectl apply -f", p.manifests("2"), byPolicy)
		p.checkUnchanged(t, "2", "statefulset")

		p.useProxy(t)
		s.shows(t, "kubectl apply --dry-run=server -n policy -f "+file(t, p.manifests("3")), byServices)
		p.deploys(t, "kubectl apply -f", p.manifests("3"), byServices)
		s.does(t, "kubectl -n policy annotate service postgres team=shop")
		p.checkUnchanged(t, "3", "statefulset", "service")
	})
	s.runAgent(t, addresses[0], "--hub-api", addresses[0], "--listen-webhook", addresses[1], "--listen-dns", "")
	s.shows(t, `kubectl -n policy patch statefulset postgres --dry-run=server -p {"spec":{"replicas":2}}`, byWebhook)
	t.Run("kubectl", s.kubectlRedeploys)
	t.Run("Helm", s.helmRedeploys)
	t.Run("Flux", s.fluxRedeploys)
	t.Run("deletion", s.deletionsAreRejected)
	t.Run("Tripod", s.tripodIsExempt)
}

// pipeline deploys deploy/postgresql/plain.yaml and an application's ConfigMap to a namespace.
type pipeline struct {
	*server
	namespace, database string
	// protected is what checkUnchanged compares, by kind.
	protected map[string]string
}

func (s *server) newPipeline(t *testing.T, namespace string) *pipeline {
	must(t, s.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace, Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}}))
	_, objects, _ := strings.Cut(read(t, "../../deploy/postgresql/plain.yaml"), "---\n")
	return &pipeline{server: s, namespace: namespace, database: strings.ReplaceAll(objects, "namespace: shop", "namespace: "+namespace)}
}

func (p *pipeline) application(version string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: app, namespace: %s}\ndata: {version: %q}\n", p.namespace, version)
}

func (p *pipeline) manifests(version string) string { return p.database + p.application(version) }

// edited changes the database's arguments.
func (p *pipeline) edited(version string) string {
	return strings.Replace(p.manifests(version), "max_connections=150", "max_connections=200", 1)
}

// deploys runs a command that takes a manifest or a chart as its last argument. It must fail if a rejection is given.
func (p *pipeline) deploys(t *testing.T, command, manifests string, rejection ...string) {
	t.Helper()
	source := file(t, manifests)
	if strings.HasPrefix(command, "helm") {
		source = t.TempDir()
		write(t, filepath.Join(source, "Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}")
		write(t, filepath.Join(source, "templates/all.yaml"), manifests)
	}
	if line := command + " " + source + " -n " + p.namespace; len(rejection) > 0 {
		p.fails(t, line, rejection...)
	} else {
		p.does(t, line)
	}
}

// protect deploys version 1, unless command is empty. It then writes what a released tripodctl and the agent make of the StatefulSet and the Service.
func (p *pipeline) protect(t *testing.T, command string) {
	if command != "" {
		p.deploys(t, command, p.manifests("1"))
	}
	var sample struct{ Protected appsv1.StatefulSet }
	var original appsv1.StatefulSet
	kubectl := "kubectl -n " + p.namespace + " "
	must(t, yaml.Unmarshal([]byte(read(t, "../released/3a31c92/tripodctl-protected-statefulset.yaml")), &sample))
	must(t, json.Unmarshal([]byte(p.does(t, kubectl+"get statefulset postgres -o json")), &original))
	recorded, err := json.Marshal(appsv1.StatefulSet{Spec: original.Spec})
	must(t, err)
	set := &sample.Protected
	set.TypeMeta, set.Namespace, set.Labels = original.TypeMeta, p.namespace, original.Labels
	for key, value := range original.Annotations {
		if key != corev1.LastAppliedConfigAnnotation {
			set.Annotations[key] = value
		}
	}
	set.Annotations[ownership.AnnotationOriginalStatefulSet] = string(recorded)
	set.Spec.Template.Spec.Containers[0].Image += "@sha256:" + strings.Repeat("0", 64)
	metav1.SetMetaDataLabel(&set.ObjectMeta, v1alpha1.LabelManagedBy, v1alpha1.ManagedByTripod)
	guarded, err := json.Marshal(set)
	must(t, err)
	p.does(t, kubectl+"delete statefulset postgres")
	p.does(t, kubectl+"apply --server-side --field-manager tripod -f "+file(t, string(guarded))+asAgent)
	p.does(t, kubectl+`patch service postgres --type merge -p {"metadata":{"labels":{"tripod.dev/global-service":"postgres"},`+
		`"annotations":{"tripod.dev/original-selector":"{\"app\":\"postgres\"}"}},"spec":{"selector":null}}`+asAgent)
	p.protected = map[string]string{"statefulset": p.state(t, "statefulset"), "service": p.state(t, "service")}
}

// useProxy writes what the agent makes of the Service when a proxy is ready.
func (p *pipeline) useProxy(t *testing.T) {
	p.does(t, "kubectl -n "+p.namespace+` patch service postgres --type merge -p {"spec":{"selector":{"app":null,"tripod.dev/proxy":"postgres"}}}`+asAgent)
	p.protected["service"] = p.state(t, "service")
}

func (p *pipeline) state(t *testing.T, kind string) string {
	return p.does(t, "kubectl -n "+p.namespace+" get "+kind+` postgres -o jsonpath={.metadata.uid}{.metadata.generation}{.spec}`+
		`{.metadata.labels.tripod\.dev/managed-by}{.metadata.labels.tripod\.dev/global-service}{.metadata.annotations.tripod\.dev/original-selector}`)
}

// checkUnchanged checks that the application has a version, and that the database's objects are as protect left them.
func (p *pipeline) checkUnchanged(t *testing.T, version string, kinds ...string) {
	t.Helper()
	var app corev1.ConfigMap
	if must(t, p.Get(t.Context(), client.ObjectKey{Namespace: p.namespace, Name: "app"}, &app)); app.Data["version"] != version {
		t.Errorf("the application has version %s, want %s", app.Data["version"], version)
	}
	for _, kind := range kinds {
		if now := p.state(t, kind); now != p.protected[kind] {
			t.Fatalf("the %s is\n%s\nand was\n%s", kind, now, p.protected[kind])
		}
	}
}

func (s *server) kubectlRedeploys(t *testing.T) {
	p := s.newPipeline(t, "kubectl")
	p.protect(t, "kubectl apply -f")
	for i, command := range []string{"kubectl apply -f", "kubectl apply -f", "kubectl apply --server-side --force-conflicts -f", "kubectl replace -f"} {
		version := fmt.Sprint(i + 2)
		p.deploys(t, command, p.manifests(version))
		p.deploys(t, command, p.edited(version), byWebhook, "containers[postgres].args")
		p.checkUnchanged(t, version, "statefulset", "service")
	}
	p.useProxy(t)
	p.deploys(t, "kubectl apply -f", p.manifests("5"))
	// The Service now looks like one that the agent has created in a standby's cluster.
	s.does(t, "kubectl -n kubectl label service postgres tripod.dev/traffic-driver=Service"+asAgent)
	s.does(t, "kubectl -n kubectl annotate service postgres tripod.dev/original-selector-"+asAgent)
	p.deploys(t, "kubectl apply -f", p.manifests("6"))
	p.checkUnchanged(t, "6", "service")
	p.deploys(t, "kubectl replace --force -f", p.database, byPolicy)
	s.fails(t, "kubectl -n kubectl rollout restart statefulset/postgres", byWebhook)
	s.fails(t, "kubectl -n kubectl scale statefulset/postgres --replicas=0", byDependencies)
	s.fails(t, "kubectl -n kubectl scale statefulset/postgres --replicas=2", byDependencies)
	p.checkUnchanged(t, "6", "statefulset", "service")
}

func (s *server) helmRedeploys(t *testing.T) {
	variants := map[string]string{"helm": ""}
	if strings.HasPrefix(s.does(t, "helm version --short"), "v4") {
		variants = map[string]string{"helm": "--server-side=false", "helm-ssa": "--server-side=true --force-conflicts"}
	}
	for namespace, flags := range variants {
		p, upgrade := s.newPipeline(t, namespace), "helm upgrade --install "+flags+" shop"
		p.protect(t, upgrade)
		p.deploys(t, upgrade, p.manifests("2"))
		p.checkUnchanged(t, "2", "statefulset", "service")
		p.deploys(t, upgrade, p.edited("2"), byWebhook)
		s.does(t, "helm rollback shop 1 "+flags+" -n "+namespace)
		p.checkUnchanged(t, "1", "statefulset", "service")
		// Helm's versions differ in whether they report a rejected deletion as an error.
		_, _ = s.tries(t, "helm uninstall shop -n "+namespace)
		p.applies(t, namespace, p.application("1"))
		p.checkUnchanged(t, "1", "statefulset", "service")
		s.does(t, "kubectl get secret postgres -n "+namespace)
	}
}

func (s *server) fluxRedeploys(t *testing.T) {
	if !*gitops {
		t.Skip("run `make test-charts`")
	}
	p, f := s.newPipeline(t, "flux"), &fleet{hub: s, south: s}
	f.installFluxKinds(t)
	f.runFlux(t, "flux-system")
	s.applies(t, "flux-system", strings.NewReplacer("wait: true", "force: true", "  kubeConfig: {secretRef: {name: hub}}\n", "").Replace(kustomization)+"flux")
	commit := func(revision, manifests string, status ...string) {
		t.Helper()
		s.publish(t, "flux-system", revision, manifests)
		s.shows(t, "kubectl get kustomization shop -o jsonpath={.status} -n flux-system", status...)
	}
	commit("first", p.manifests("1"), `"lastAppliedRevision":"first"`)
	p.protect(t, "")
	commit("second", p.manifests("2"), `"lastAppliedRevision":"second"`)
	p.checkUnchanged(t, "2", "statefulset", "service")
	commit("edited", p.edited("3"), byWebhook)
	// With force, Flux deletes an object whose immutable field has changed.
	commit("resized", strings.Replace(p.manifests("3"), "1Gi", "2Gi", 1), byWebhook, "volumeClaimTemplates")
	p.checkUnchanged(t, "2", "statefulset", "service")
	commit("pruned", p.application("4"), "PruneFailed", byPolicy)
	p.checkUnchanged(t, "4", "statefulset", "service")
	s.does(t, "kubectl -n flux annotate statefulset/postgres service/postgres secret/postgres kustomize.toolkit.fluxcd.io/prune=disabled")
	commit("kept", p.application("5"), `"lastAppliedRevision":"kept"`)
	p.checkUnchanged(t, "5", "statefulset", "service")
}

func (s *server) deletionsAreRejected(t *testing.T) {
	p, kubectl := s.newPipeline(t, "deletion"), "kubectl -n deletion "
	p.protect(t, "kubectl apply -f")
	s.fails(t, kubectl+"delete statefulset postgres", byPolicy)
	s.fails(t, kubectl+"delete service postgres", byDependencies)
	s.fails(t, kubectl+"delete secret postgres", byDependencies)
	s.does(t, kubectl+"delete statefulset postgres --cascade=orphan --dry-run=server")
	s.does(t, kubectl+"delete configmap app")

	s.does(t, kubectl+`patch statefulset postgres -p {"spec":{"template":{"spec":{"serviceAccountName":"used","volumes":[`+
		`{"name":"a","persistentVolumeClaim":{"claimName":"used"}},{"name":"b","projected":{"sources":[{"configMap":{"name":"used"}}]}}]}}}}`+asAgent)
	for _, name := range []string{"used", "unused"} {
		s.applies(t, "deletion", strings.ReplaceAll(`---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: NAME}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: NAME}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: NAME}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`, "NAME", name))
	}
	for _, kind := range []string{"serviceaccount", "configmap", "persistentvolumeclaim"} {
		s.fails(t, kubectl+"delete --wait=false "+kind+" used", byDependencies)
		s.does(t, kubectl+"delete --wait=false "+kind+" unused")
	}

	// The namespace controller must be able to finish.
	s.does(t, "kubectl delete namespace deletion --wait=false")
	s.shows(t, kubectl+"delete secret postgres", "deleted")
	s.does(t, kubectl+"delete statefulset postgres")
}

func (s *server) tripodIsExempt(t *testing.T) {
	p, kubectl := s.newPipeline(t, "exempt"), "kubectl -n exempt --dry-run=server "
	p.protect(t, "kubectl apply -f")
	const stop = `patch statefulset postgres -o jsonpath=[{.spec.replicas}] -p {"spec":{"replicas":0}}`
	rollback := strings.Replace(stop, `{"spec"`, `{"metadata":{"managedFields":[{}]},"spec"`, 1) // as in an older tripodctl
	for _, command := range []string{stop + asAgent, stop + " --field-manager tripodctl", rollback} {
		must(t, says(s.does(t, kubectl+command), "[0]"))
	}
	must(t, says(s.does(t, kubectl+`patch service postgres -o jsonpath={.spec.selector} -p {"spec":{"selector":{"a":"b"}}} --field-manager tripodctl`), `{"a":"b"}`))
	s.does(t, kubectl+"delete statefulset postgres"+asAgent)

	// An administrator can take the StatefulSet out of Tripod's control without the hub.
	s.does(t, "kubectl -n exempt label statefulset postgres tripod.dev/managed-by-")
	must(t, says(s.does(t, kubectl+stop), "[0]"))
}
