package services

import (
	stdcmp "cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/proxy"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const (
	proxiedRoute = `
metadata: {namespace: pay, name: db}
spec:
  drivers: [Service]
  proxy: {mode: PerNode, image: haproxy, port: 5432, portName: sql}
  endpoints: [{cluster: here, address: 192.0.2.9, port: 30432}, {cluster: a, port: 30001}, {cluster: b, port: 30002}]
  clusterServices: [{name: db, port: 5432}, {name: metered, port: 5432}, {name: db-read, port: 5432, role: Read}, {name: hl, port: 5432, hostname: db-0}]
status:
  active: [a]
  clusters: [{cluster: a, addresses: ["192.0.2.1:30001"]}, {cluster: b, addresses: ["192.0.2.2:30002"]}]`
	userObjects = `
{apiVersion: v1, kind: Namespace, metadata: {name: pay, annotations: {tripod.dev/external-addresses: 192.0.2.9}}}
{apiVersion: v1, kind: Pod, metadata: {name: db-0, labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
{apiVersion: v1, kind: Service, metadata: {name: copy}, spec: {type: NodePort, selector: {app: db}, ports: [{port: 5432, nodePort: 30432}]}}
{apiVersion: v1, kind: Service, metadata: {name: db, labels: {tripod.dev/global-service: db}}, spec: {selector: {app: db}, ports: [{port: 5432, targetPort: sql}]}}
{apiVersion: v1, kind: Service, metadata: {name: metered, labels: {tripod.dev/global-service: db}}, spec: {selector: {app: db}, ports: [{name: a, port: 5432}, {name: b, port: 9187}]}}`
	userPolicies = `
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: other}, spec: {podSelector: {matchLabels: {app: web}}, ingress: [{}]}}
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db}, spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: api}}}], ports: [{port: sql}]}, {ports: [{port: 9187}]}]}}`
)

// proxyRig calls the driver against an API server. The test acts for the kubelet and Kubernetes' controllers.
type proxyRig struct {
	client.Client
	t       *testing.T
	cluster *reconcile.Cluster
	route   *v1alpha1.GlobalService
	driver  Driver
	// silent has the pod addresses that do not answer the driver's probes.
	silent sync.Map
}

func (r *proxyRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func newProxyRig(t *testing.T) *proxyRig {
	exhaustive.Only(t)
	r := &proxyRig{t: t, route: &v1alpha1.GlobalService{}}
	var err error
	r.cluster, err = reconcile.NewCluster(kubeapi.Start(t), "here", "pay", func(string, time.Duration) {})
	r.must(errors.Join(err, yaml.UnmarshalStrict([]byte(proxiedRoute), r.route)))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = r.cluster.Run(t.Context()) })
	r.driver = Driver{proxy.NewProber(func(_ context.Context, address netip.AddrPort) error {
		if _, silent := r.silent.Load(address.String()); silent {
			return context.DeadlineExceeded
		}
		return nil
	})}
	running.Go(func() { _ = r.driver.Run(t.Context()) })
	r.cluster.WaitStarted(t.Context())
	r.Client = client.NewNamespacedClient(r.cluster.Client, "pay")
	r.create(userObjects)
	r.must(r.Patch(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay"}},
		client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}`))))
	return r
}

func (r *proxyRig) create(manifests string) {
	for line := range strings.Lines(strings.TrimSpace(manifests)) {
		o := &unstructured.Unstructured{}
		r.must(yaml.Unmarshal([]byte(line), o))
		r.must(r.Create(r.t.Context(), o))
	}
}

// converges repeats passes until describe returns want.
func (r *proxyRig) converges(describe func(context.Context) string, want string) (status v1alpha1.ClusterRoute) {
	r.t.Helper()
	hubprocess.Eventually(r.t, 30*time.Second, "the cluster has "+want, func(ctx context.Context) error {
		pass := r.cluster.NewPass(r.route)
		err := r.driver.Apply(ctx, pass)
		if status = pass.Status; err != nil {
			return err
		}
		if diff := cmp.Diff(want, describe(ctx)); diff != "" {
			return fmt.Errorf("%s\n%+v", diff, status.Proxy)
		}
		return nil
	})
	return status
}

// services describes the selector and the agent's endpoints of each Service that leads to the database.
func (r *proxyRig) services(ctx context.Context) (text string) {
	for _, name := range []string{"db", "metered", "db-read", reconcile.ObjectName("hl", "ip")} {
		var service corev1.Service
		var list discoveryv1.EndpointSliceList
		r.must(errors.Join(r.Get(ctx, client.ObjectKey{Name: name}, &service), r.List(ctx, &list, client.MatchingLabels{discoveryv1.LabelServiceName: name})))
		text += fmt.Sprint(service.Spec.Selector, service.Spec.TrafficDistribution != nil)
		for _, slice := range list.Items {
			for _, e := range slice.Endpoints {
				text += fmt.Sprintf(" %s:%d%s", e.Addresses[0], *slice.Ports[0].Port, map[bool]string{true: "+hint"}[e.Hints != nil])
			}
		}
		text += ";"
	}
	return text
}

func (r *proxyRig) objects(ctx context.Context) string {
	var kinds []string
	for _, kind := range [][2]string{{"apps/v1", "DaemonSet"}, {"apps/v1", "Deployment"}, {"v1", "ConfigMap"}, {"networking.k8s.io/v1", "NetworkPolicy"}} {
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": kind[0], "kind": kind[1] + "List"}}
		r.must(r.List(ctx, list, client.HasLabels{v1alpha1.LabelTrafficDriver}))
		kinds = append(kinds, slices.Repeat(kind[1:], len(list.Items))...)
	}
	return strings.Join(kinds, " ")
}

func (r *proxyRig) setReady(pod *corev1.Pod, ready corev1.ConditionStatus) {
	patch := client.MergeFrom(pod.DeepCopy())
	pod.Status.PodIPs, pod.Status.Conditions = []corev1.PodIP{{IP: "10.0.0.7"}}, []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
	r.must(r.Status().Patch(r.t.Context(), pod, patch))
}

var proxyKey = client.ObjectKey{Name: reconcile.ObjectName("db", "proxy")}

func TestAChangeFeedNeedsAProxyAndALease(t *testing.T) {
	r, ctx := newProxyRig(t), t.Context()
	r.route.Spec.ChangeFeed, r.route.Spec.ClusterServices = &v1alpha1.ChangeFeed{}, []v1alpha1.ClusterService{{Name: "feed", Port: 5432}}
	for _, leased := range []bool{true, false} {
		hubprocess.Eventually(t, 30*time.Second, fmt.Sprint("the proxy has a target: ", leased), func(ctx context.Context) error {
			pass, config := r.cluster.NewPass(r.route), corev1.ConfigMap{}
			pass.HubCurrent = leased
			pending := r.driver.Apply(ctx, pass)
			if err := r.Get(ctx, proxyKey, &config); err != nil || strings.Contains(config.Data["targets"], "192.0.2.1") != leased {
				return fmt.Errorf("it has %q: %w", config.Data["targets"], errors.Join(err, pending))
			}
			return nil
		})
		var list discoveryv1.EndpointSliceList
		r.must(r.List(ctx, &list))
		if slices.ContainsFunc(list.Items, func(s discoveryv1.EndpointSlice) bool { return len(s.Endpoints) > 0 }) {
			t.Errorf("the Service bypasses the proxy, which has no pod: %+v", list.Items)
		}
	}
}

func TestServicesUseTheProxyOnlyWhileItIsReady(t *testing.T) {
	r, ctx := newProxyRig(t), t.Context()
	direct := strings.Repeat("map[] false 192.0.2.1:30001;", 4)
	if status := r.converges(r.services, direct); status.Proxy.ReadyPods != 0 || status.Proxy.Message == "" {
		t.Errorf("without pods, the proxy's status is %+v", status.Proxy)
	}
	var daemons appsv1.DaemonSet
	r.must(r.Get(ctx, proxyKey, &daemons))
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "proxy", Labels: daemons.Spec.Template.Labels}, Spec: daemons.Spec.Template.Spec}
	pod.Spec.NodeName = "node"
	r.must(r.Create(ctx, pod))
	r.setReady(pod, corev1.ConditionFalse)
	targets := func(ctx context.Context) string {
		var config corev1.ConfigMap
		r.must(errors.Join(r.Get(ctx, client.ObjectKeyFromObject(pod), pod), r.Get(ctx, proxyKey, &config)))
		// A second update, which removes the time of the change, must follow each change. The kubelet may have missed the first.
		return pod.Annotations[v1alpha1.AnnotationProxyTargets] + pod.Annotations[v1alpha1.AnnotationProxyTargetsChangedAt] + config.Data["targets"]
	}
	r.converges(targets, strings.Repeat("# targets\nprimary 192.0.2.1 30001\nread 192.0.2.1 30001\n", 2))
	r.converges(r.services, direct)

	r.setReady(pod, corev1.ConditionTrue)
	const selects, rest = "map[tripod.dev/proxy:db] true ", ";map[] false 10.0.0.7:5432+hint;map[tripod.dev/proxy:db] true 10.0.0.7:5433+hint;" +
		"map[tripod.dev/proxy:db] true 10.0.0.7:5432+hint;"
	r.converges(r.services, selects+"10.0.0.7:5432+hint"+rest)
	r.create(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.7]}], ports: [{port: 5432}], ` +
		`metadata: {name: derived, labels: {kubernetes.io/service-name: db, endpointslice.kubernetes.io/managed-by: endpointslice-controller.k8s.io}}}`)
	proxied := selects + "10.0.0.7:5432" + rest
	if status := r.converges(r.services, proxied); *status.Proxy != (v1alpha1.ProxyStatus{Pods: 1, ReadyPods: 1}) {
		t.Errorf("the proxy's status is %+v", status.Proxy)
	}

	// A failover changes the targets, and no Service.
	r.route.Status.Active = []string{"b"}
	r.converges(targets, strings.Repeat("# targets\nprimary 192.0.2.2 30002\nread 192.0.2.2 30002\n", 2))
	r.converges(r.services, proxied)

	// A pod that cannot be told of a failover gets no connections.
	r.create(`{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: frozen}, spec: {validations: [{expression: "false"}], ` +
		`matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [UPDATE]}]}}}
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: frozen}, spec: {policyName: frozen, validationActions: [Deny]}}`)
	r.converges(func(ctx context.Context) string {
		return fmt.Sprint(r.Update(ctx, pod, client.DryRunAll) != nil)
	}, "true")
	r.route.Status.Active = []string{"a"}
	r.converges(r.services, direct)
	r.route.Status.Active = []string{"b"}
	r.converges(r.services, selects+"10.0.0.7:5432+hint"+rest)

	r.setReady(pod, corev1.ConditionFalse)
	r.converges(r.services, strings.Repeat("map[] false 192.0.2.2:30002;", 4))
	r.setReady(pod, corev1.ConditionTrue)
	r.converges(r.services, selects+"10.0.0.7:5432+hint"+rest)
	r.must(r.driver.Remove(ctx, r.cluster.NewPass(r.route)))
	var service corev1.Service
	r.must(r.Get(ctx, client.ObjectKey{Name: "db"}, &service))
	if got := fmt.Sprint(service.Spec.Selector, service.Spec.TrafficDistribution, service.Annotations, r.objects(ctx)); got != "map[app:db] <nil> map[]" {
		t.Errorf("the removal has left %s", got)
	}
}

func TestNewConnectionsAvoidASharedProxyWhoseNodeHasLostPower(t *testing.T) {
	r, ctx := newProxyRig(t), t.Context()
	r.route.Spec.Proxy.Mode = v1alpha1.ProxyShared
	r.converges(r.objects, "Deployment ConfigMap")
	var deployment appsv1.Deployment
	r.must(r.Get(ctx, proxyKey, &deployment))
	for _, ip := range []string{"10.0.0.7", "10.0.0.8"} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: ip, Labels: deployment.Spec.Template.Labels}, Spec: deployment.Spec.Template.Spec}
		pod.Spec.NodeName = ip
		r.must(r.Create(ctx, pod))
		pod.Status = corev1.PodStatus{PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}}, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
		r.must(r.Status().Update(ctx, pod))
	}
	service := func(ctx context.Context) string { return strings.Split(r.services(ctx), ";")[0] }
	const both = "map[tripod.dev/proxy:db] false 10.0.0.7:5432 10.0.0.8:5432"
	r.converges(service, both)

	// Kubernetes still lists the pod as ready.
	r.create(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.7]}, {addresses: [10.0.0.8]}], ` +
		`ports: [{port: 5432}], metadata: {name: derived, labels: {kubernetes.io/service-name: db, endpointslice.kubernetes.io/managed-by: endpointslice-controller.k8s.io}}}`)
	r.silent.Store("10.0.0.7:5434", true)
	if status := r.converges(service, "map[] false 10.0.0.8:5432"); status.Proxy.ReadyPods != 1 || status.Proxy.Message == "" {
		t.Errorf("with a silent pod, the proxy's status is %+v", status.Proxy)
	}

	// If no pod answers, the agent's own network may be the cause.
	r.silent.Store("10.0.0.8:5434", true)
	if status := r.converges(service, both); status.Proxy.ReadyPods != 2 || status.Proxy.Message == "" {
		t.Errorf("with blocked probes, the proxy's status is %+v", status.Proxy)
	}
}

func TestTheProxyAdmitsTheClientsThatTheDatabaseAdmits(t *testing.T) {
	r, ctx := newProxyRig(t), t.Context()
	r.create(userPolicies + `
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.1]}], ports: [{port: 5432}], ` +
		`metadata: {name: copy, labels: {kubernetes.io/service-name: copy}}}`)
	r.route.Spec.Proxy.Port = 3306
	r.converges(r.objects, "ConfigMap") // No proxy runs without its policies.
	r.route.Spec.Proxy.Port = 5432
	policies := func(ctx context.Context) (text string) {
		var list networkingv1.NetworkPolicyList
		r.must(r.List(ctx, &list, client.HasLabels{v1alpha1.LabelTrafficDriver}))
		ports := func(ports []networkingv1.NetworkPolicyPort) (numbers []string) {
			for _, port := range ports {
				numbers = append(numbers, port.Port.String())
			}
			return numbers
		}
		for _, policy := range list.Items {
			text += fmt.Sprint(policy.Spec.PodSelector.MatchLabels, policy.Spec.PolicyTypes)
			for _, rule := range policy.Spec.Ingress {
				text += fmt.Sprint(" from ", len(rule.From), stdcmp.Or(rule.From[0].PodSelector, rule.From[0].NamespaceSelector).MatchLabels, ports(rule.Ports))
			}
			for _, rule := range policy.Spec.Egress {
				text += fmt.Sprint(" to ", ports(rule.Ports))
			}
			text += ";"
		}
		return text
	}
	const replica, own, egress = "map[app:db] [Ingress] from 1 map[tripod.dev/proxy:db] [5432];", "map[tripod.dev/proxy:db] [Ingress Egress]", " to [5432 30001 30002 30432];"
	r.converges(policies, replica+own+" from 1 map[app:api] [5432 5433]"+egress)
	r.must(r.Delete(ctx, &networkingv1.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "db"}}))
	r.converges(policies, replica+own+egress)
	r.must(r.Delete(ctx, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "db-0"}}))
	r.converges(policies, replica+own+egress)

	// The agent may probe a shared proxy. The old pods serve until the new mode has a ready pod.
	r.route.Spec.Proxy.Mode = v1alpha1.ProxyShared
	r.create(`{apiVersion: v1, kind: Pod, metadata: {name: db-1, labels: {app: db}}, spec: {containers: [{name: db, image: db, securityContext: ` +
		`{runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}}]}}`)
	r.converges(policies, replica+own+" from 1 map[kubernetes.io/metadata.name:pay] [5434]"+egress)
	r.converges(r.objects, "DaemonSet Deployment ConfigMap NetworkPolicy NetworkPolicy")
	var deployment appsv1.Deployment
	r.must(r.Get(ctx, proxyKey, &deployment))
	deployment.Status = appsv1.DeploymentStatus{Replicas: 1, ReadyReplicas: 1}
	r.must(r.Status().Update(ctx, &deployment))
	r.converges(r.objects, "Deployment ConfigMap NetworkPolicy NetworkPolicy")
	r.route.Spec.Proxy = nil
	r.converges(r.objects, "")
}

func TestTheProxyLeavesItsUIDToOpenShift(t *testing.T) {
	r := newProxyRig(t)
	hasFixedUID := func(ctx context.Context) string {
		var daemons appsv1.DaemonSet
		r.must(r.Get(ctx, proxyKey, &daemons))
		return fmt.Sprint(daemons.Spec.Template.Spec.SecurityContext.RunAsUser != nil)
	}
	r.converges(hasFixedUID, "true")
	r.must(r.Patch(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.route.Namespace}},
		client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"annotations":{"openshift.io/sa.scc.uid-range":"1000680000/10000"}}}`))))
	r.converges(hasFixedUID, "false")
}
