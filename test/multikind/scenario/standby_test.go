package scenario

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// storefrontStandby is spec.standby for the chart in testdata. The lab's nodes pull no images, so
// only the center in which the release never runs has a registry of its own.
const storefrontStandby = `{
  selector: {matchLabels: {app.kubernetes.io/instance: storefront}},
  clusters: [
    {name: north-1, hosts: {web: north-1.example.test}, registries: {all: tripod.dev}},
    {name: north-2, hosts: {web: north-2.example.test}, registries: {all: tripod.dev}},
    {name: south-1, hosts: {web: south-1.example.test}, registries: {all: mirror.example.test/tripod}}]}`

// Fields of the chart's objects, for kubectl.
const (
	greetingOf = "configmap/storefront {.data.greeting}"
	replicasOf = "deployment/storefront {.spec.replicas}"
	podsOfShop = "pods {.items[?(@.metadata.labels.app\\.kubernetes\\.io/instance=='storefront')].status.phase}"
)

// tenant is a namespace whose people deploy straight into the clusters.
type tenant struct {
	*Fleet
	t         *testing.T
	namespace string
}

func newTenant(t *testing.T, f *Fleet, namespace string) tenant {
	t.Cleanup(func() {
		for _, where := range []string{"hub", "direct-north-1", "direct-north-2", "direct-south-1"} {
			drop(t, f, where, "namespace/"+namespace)
		}
	})
	must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "create", "namespace", namespace))
	return tenant{f, t, namespace}
}

func (n tenant) apply(where, manifest string) {
	n.t.Helper()
	must(n.t)(n.Kubectl(n.t.Context(), strings.NewReader(manifest), "--context", where, "-n", n.namespace, "apply", "-f", "-"))
}

func (n tenant) protect(name, standby string) {
	n.t.Helper()
	n.apply("hub", fmt.Sprintf("{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: %s}, spec: {standby: %s}}", name, standby))
}

// deploy installs or upgrades the release in a center, with that center's domain.
func (n tenant) deploy(center, values string) {
	n.t.Helper()
	must(n.t)(n.command(n.t.Context(), nil, "helm", "--kube-context", "direct-"+center, "-n", n.namespace, "upgrade", "--install", "--create-namespace",
		"storefront", "testdata/storefront", "--set", "domain="+center+".example.test,"+values))
	n.tell("helm has deployed " + values + " in " + center)
}

func (n tenant) switchover(application, to string) {
	n.t.Helper()
	says(n.t, must(n.t)(n.Tripodctl(n.t.Context(), "switchover", n.namespace+"/"+application, "--to", to)), "Completed")
	n.tell(application + " was moved to " + to)
}

// has waits until a center's object has a value; field is "OBJECT JSONPATH". What is gone has the empty value.
func (n tenant) has(center, field, want string) {
	n.t.Helper()
	object, path, _ := strings.Cut(field, " ")
	err := n.awaitEvery(n.t.Context(), 5*poll, 2*time.Minute, fmt.Sprintf("%s in %s is %q", field, center, want), func(ctx context.Context) (string, error) {
		got, err := n.Kubectl(ctx, nil, "--context", "direct-"+center, "-n", n.namespace, "get", object, "--ignore-not-found", "-o", "jsonpath="+path)
		if got == want {
			return "", err
		}
		return fmt.Sprintf("it is %q", got), err
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// is waits until a condition of an application has a status, and a message with some text.
func (n tenant) is(application, condition, status, text string, avoid ...string) (app v1alpha1.Application) {
	n.t.Helper()
	err := n.await(n.t.Context(), 2*time.Minute, fmt.Sprintf("%s of %s is %s and says %q", condition, application, status, text),
		func(ctx context.Context) (string, error) {
			api, err := n.API(avoid...)
			if app = (v1alpha1.Application{}); err == nil {
				err = api.Get(ctx, client.ObjectKey{Namespace: n.namespace, Name: application}, &app)
			}
			if c := meta.FindStatusCondition(app.Status.Conditions, condition); c != nil && string(c.Status) == status && strings.Contains(c.Message, text) {
				n.tell(fmt.Sprintf("%s of %s is %s: %s", condition, application, status, c.Message))
				return "", nil
			}
			return fmt.Sprintf("%+v", app.Status), err
		})
	if err != nil {
		n.t.Fatal(err)
	}
	return app
}

// S54: a release without datasets is kept ready, and moves by plan and by a power loss.
func TestS54AReleaseIsKeptReadyAndMoves(t *testing.T) {
	shop := newTenant(t, fleet(t), "shop")
	shop.keepsTheReleaseReady()

	shop.switchover("storefront", "north-2")
	const active = "/applications/shop/storefront/apis/apps/v1/namespaces/shop/deployments/storefront"
	says(t, must(t)(shop.Kubectl(t.Context(), nil, "--context", "hub", "get", "--raw", active)), `"availableReplicas":1`, "storefront/2/north-2")
	shop.has("north-1", podsOfShop, "")
	shop.deploy("north-2", "greeting=third,banner=false,replicas=2")
	shop.has("north-1", greetingOf, "third")
	shop.has("north-1", "ingress/storefront {.spec.rules[0].host}", "shop.north-1.example.test")
	shop.has("north-1", replicasOf, "0")

	shop.awaitReason("storefront", v1alpha1.ConditionReady, "True", "TargetReady", "north-1")
	if err := shop.AwaitNoLossBeside(t.Context(), "north-2"); err != nil {
		t.Fatal(err)
	}
	if err := shop.LeadFrom(t.Context(), "north-2"); err != nil {
		t.Fatal(err)
	}
	if _, err := shop.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: "north-2"}); err != nil {
		t.Fatal(err)
	}
	shop.is("storefront", v1alpha1.ConditionRunning, "True", "north-1", "north-2")
	shop.has("north-1", podsOfShop, "Running Running")
	shop.deploy("north-1", "greeting=fourth,banner=false,replicas=1")
	shop.has("south-1", greetingOf, "fourth")

	if err := shop.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	shop.has("north-2", replicasOf, "0")
	shop.has("north-2", greetingOf, "fourth")
	shop.has("north-2", podsOfShop, "")
	shop.has("north-1", greetingOf, "fourth")
	if app := shop.is("storefront", v1alpha1.ConditionStandbyReady, "True", "north-1"); app.Status.Standby.Epoch != 3 {
		t.Errorf("after two moves the status is %+v, want epoch 3", app.Status.Standby)
	}
}

func (n tenant) keepsTheReleaseReady() {
	n.deploy("north-1", "greeting=first")
	n.protect("storefront", storefrontStandby)
	n.is("storefront", v1alpha1.ConditionStandbyReady, "False", "kubectl label namespace shop")
	n.has("north-2", greetingOf, "")
	must(n.t)(n.Kubectl(n.t.Context(), nil, "--context", "direct-north-1", "label", "namespace", n.namespace, v1alpha1.LabelHubNamespace+"=true"))
	n.is("storefront", v1alpha1.ConditionStandbyReady, "True", "north-1")
	n.has("north-2", replicasOf, "0")
	n.has("north-2", "configmap/banner {.data.text}", "sale")
	n.has("north-2", "ingress/storefront {.spec.rules[0].host}", "shop.north-2.example.test")
	n.has("south-1", "deployment/storefront {.spec.template.spec.containers[0].image}", "mirror.example.test/tripod/pause:dev")

	n.deploy("north-1", "greeting=second,banner=false")
	for _, center := range []string{"north-2", "south-1"} {
		n.has(center, greetingOf, "second")
		n.has(center, "configmap/banner {.data.text}", "")
		n.has(center, podsOfShop, "")
	}
	n.awaitReason("storefront", v1alpha1.ConditionReady, "True", "TargetReady") // The standbys join the sync set after they have the objects.
	n.tell(must(n.t)(n.Tripodctl(n.t.Context(), "preflight", n.namespace+"/storefront")))
}

// S54: a release in the ledger's namespace runs where the ledger's primary is.
func TestS54AReleaseMovesWithItsDatabase(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	pay, b := tenant{f, t, ledger.Namespace}, business(t, f)
	selects := func(standby string) error {
		_, err := f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", pay.namespace, "patch",
			"application", "ledger", "--type", "merge", "-p", "spec: {standby: "+standby+"}")
		return err
	}
	t.Cleanup(func() {
		if err := selects("null"); err != nil {
			t.Error(err)
		}
		for _, center := range []string{"north-1", "north-2", "south-1"} {
			drop(t, f, "direct-"+center, "-n", pay.namespace, "deployments,services,ingresses,configmaps,secrets", "-l", "app.kubernetes.io/instance=storefront")
			drop(t, f, "direct-"+center, "-n", pay.namespace, "secrets", "-l", "owner=helm,name=storefront")
		}
	})
	pay.deploy(primary, "greeting=first")
	must(t)("", selects(storefrontStandby))
	pay.is("ledger", v1alpha1.ConditionStandbyReady, "True", primary)
	pay.has(standby, replicasOf, "0")

	pay.switchover("ledger", standby)
	pay.is("ledger", v1alpha1.ConditionRunning, "True", standby)
	pay.has(standby, podsOfShop, "Running")
	pay.has(primary, podsOfShop, "")
	pay.deploy(standby, "greeting=second")
	pay.has(primary, greetingOf, "second")
	audit(t, b)
}

// twoOwners has an object for each of two applications, and one that both select.
const twoOwners = `
{apiVersion: v1, kind: ConfigMap, metadata: {name: of-orders, labels: {orders: "yes"}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: of-reports, labels: {reports: "yes"}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shared, labels: {orders: "yes", reports: "yes"}}
spec:
  selector: {matchLabels: {app: shared}}
  template:
    metadata: {labels: {app: shared}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: shared, image: "tripod.dev/pause:dev", imagePullPolicy: Never}]}
`

// S55: two applications select one object.
func TestS55TwoApplicationsSelectOneObject(t *testing.T) {
	const keptBy, replicas = "deployment/shared {.metadata.annotations.tripod\\.dev/standby}", "deployment/shared {.spec.replicas}"
	office := newTenant(t, fleet(t), "office")
	for _, name := range []string{"orders", "reports"} {
		office.protect(name, `{selector: {matchLabels: {`+name+`: "yes"}}, clusters: [{name: north-1}, {name: north-2}]}`)
		office.awaitReason(name, v1alpha1.ConditionStandbyReady, "False", "NothingSelected")
	}
	office.apply("direct-north-1", twoOwners)
	office.awaitReason("reports", v1alpha1.ConditionConflict, "True", "SelectedTwice", "orders", "deployments.apps/shared")
	office.is("orders", v1alpha1.ConditionConflict, "False", "")
	office.has("north-2", keptBy, "orders/1/north-1")

	office.awaitReason("reports", v1alpha1.ConditionReady, "True", "TargetReady", "north-2")
	office.switchover("reports", "north-2")
	office.has("north-1", "configmap/of-reports {.metadata.annotations.tripod\\.dev/standby}", "reports/2/north-2")
	office.is("reports", v1alpha1.ConditionRunning, "True", "north-2")
	office.awaitReason("reports", v1alpha1.ConditionConflict, "True", "SelectedTwice", "orders", "deployments.apps/shared")
	office.has("north-1", replicas, "1")
	office.has("north-2", replicas, "0")

	office.switchover("reports", "north-1")
	must(t)(office.Kubectl(t.Context(), nil, "--context", "hub", "-n", office.namespace, "delete", "application", "orders"))
	office.is("reports", v1alpha1.ConditionConflict, "False", "")
	office.has("north-2", keptBy, "reports/3/north-1")
	office.has("north-2", "configmap/of-orders {.metadata.name}", "of-orders")
	office.has("north-1", replicas, "1")
}

// operatedPod stands for a pod that an operator has created for the ConfigMap with the given UID.
const operatedPod = `
apiVersion: v1
kind: Pod
metadata: {name: cache, labels: {app: cache}, ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: cache, uid: %q, controller: true}]}
spec: {terminationGracePeriodSeconds: 1, containers: [{name: cache, image: "tripod.dev/pause:dev", imagePullPolicy: Never}]}
`

// S128: the standby lacks an operator and a pull Secret. The test acts as the operator.
func TestS128StandbyLacksAnOperatorAndAPullSecret(t *testing.T) {
	n := newTenant(t, fleet(t), "operated")
	kubectl := func(center string, args ...string) string {
		return must(t)(n.Kubectl(t.Context(), nil, append([]string{"--context", "direct-" + center, "-n", n.namespace}, args...)...))
	}
	addPullSecret := func(center string) {
		n.has(center, "serviceaccount/default {.metadata.name}", "default")
		kubectl(center, "create", "secret", "docker-registry", "pull", "--docker-server=registry.example", "--docker-username=u", "--docker-password=p")
		kubectl(center, "patch", "serviceaccount", "default", "-p", "imagePullSecrets: [{name: pull}]")
	}
	reconcile := func(center string) {
		n.has(center, "configmap/cache {.metadata.name}", "cache")
		n.apply("direct-"+center, fmt.Sprintf(operatedPod, kubectl(center, "get", "configmap", "cache", "-o", "jsonpath={.metadata.uid}")))
	}
	n.protect("cache", "{selector: {matchLabels: {app: cache}}, clusters: [{name: north-1}, {name: north-2}]}")
	addPullSecret("north-1")
	kubectl("north-1", "create", "configmap", "cache")
	reconcile("north-1")
	n.awaitReason("cache", v1alpha1.ConditionStandbyReady, "False", "StandbyKinds", "ConfigMap/cache", v1alpha1.LabelLocal)
	kubectl("north-1", "label", "configmap", "cache", "app=cache")
	n.awaitReason("cache", v1alpha1.ConditionStandbyReady, "False", "StandbyReferences", "ServiceAccount default", "Secret pull", "imagePullSecrets")
	addPullSecret("north-2")
	n.awaitReason("cache", v1alpha1.ConditionStandbyReady, "False", "StandbyOperators", "configmaps/cache")
	reconcile("north-2")
	n.is("cache", v1alpha1.ConditionStandbyReady, "True", "north-1")
	n.awaitReason("cache", v1alpha1.ConditionReady, "True", "TargetReady", "north-2")
	n.switchover("cache", "north-2")
	n.is("cache", v1alpha1.ConditionRunning, "True", "north-2")
}
