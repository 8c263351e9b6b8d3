package dependencies

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/readiness/paging"
)

// callee is what a call reaches. The zero value means that the destination is not a dependency.
type callee struct {
	kind v1alpha1.CalleeKind
	name string
}

// inventory translates the names and addresses of one cluster.
type inventory struct {
	*owners
	optedIn sets.Set[string]
	// workloads maps each workload to its Application, if it has one.
	workloads map[name]name
	services  map[name]callee
	// serviceAt and workloadAt are keyed by the IP addresses of Services and pods.
	serviceAt, workloadAt map[netip.Addr]name
	cronJobOf             map[name]name
	podNetworks           []netip.Prefix
	// running holds the workloads that have a pod, and proxies the pods of database proxies.
	running sets.Set[name]
	proxies []*corev1.Pod
}

func newInventory(known *owners) *inventory {
	return &inventory{owners: known, optedIn: sets.New[string](), workloads: map[name]name{}, services: map[name]callee{},
		serviceAt: map[netip.Addr]name{}, workloadAt: map[netip.Addr]name{}, cronJobOf: map[name]name{}, running: sets.New[name]()}
}

func (inv *inventory) read(ctx context.Context, api kubernetes.Interface, hub component.Catalog) error {
	core, apps, batch := api.CoreV1(), api.AppsV1(), api.BatchV1()
	return cmp.Or(
		paging.Each(ctx, core.Namespaces().List, func(n *corev1.Namespace) {
			if inHub := hub.Namespace(n.Name); inHub != nil && (v1alpha1.HubNamespace{Name: inHub.Name, UID: inHub.UID}).Has(n.Labels) {
				inv.optedIn.Insert(n.Name)
			}
		}),
		paging.Each(ctx, core.Nodes().List, inv.addNode), paging.Each(ctx, core.Services("").List, inv.addService),
		paging.Each(ctx, apps.Deployments("").List, inv.addWorkload), paging.Each(ctx, apps.StatefulSets("").List, inv.addWorkload),
		paging.Each(ctx, apps.DaemonSets("").List, inv.addWorkload), paging.Each(ctx, batch.CronJobs("").List, inv.addWorkload),
		paging.Each(ctx, batch.Jobs("").List, inv.addJob), paging.Each(ctx, core.Pods("").List, inv.addPod),
	)
}

// applicationOf ignores a namespace that is not opted in, because it only shares its name with one in the hub.
func (inv *inventory) applicationOf(object metav1.Object) name {
	if !inv.optedIn.Has(object.GetNamespace()) {
		return name{}
	}
	return inv.of(object)
}

func calleeOf(object, app name) callee {
	if app != (name{}) {
		return callee{v1alpha1.CalleeApplication, app.String()}
	}
	return callee{v1alpha1.CalleeUnmanaged, object.String()}
}

func (inv *inventory) addNode(node *corev1.Node) {
	for _, text := range node.Spec.PodCIDRs {
		if network, err := netip.ParsePrefix(text); err == nil {
			inv.podNetworks = append(inv.podNetworks, network)
		}
	}
}

func (inv *inventory) addService(s *corev1.Service) {
	key := cache.MetaObjectToName(s)
	if inv.services[key] = calleeOf(key, inv.applicationOf(s)); s.Spec.Type == corev1.ServiceTypeExternalName {
		inv.services[key] = callee{v1alpha1.CalleeExternal, canonicalHost(s.Spec.ExternalName)}
	}
	for _, text := range s.Spec.ClusterIPs {
		if ip, err := netip.ParseAddr(text); err == nil {
			inv.serviceAt[ip] = key
		}
	}
}

func (inv *inventory) addWorkload(w metav1.Object) {
	key := cache.MetaObjectToName(w)
	inv.workloads[key] = cmp.Or(inv.workloads[key], inv.applicationOf(w))
}

func (inv *inventory) addJob(job *batchv1.Job) {
	if owner := metav1.GetControllerOfNoCopy(job); owner != nil {
		inv.cronJobOf[cache.MetaObjectToName(job)] = name{Namespace: job.Namespace, Name: owner.Name}
	} else {
		inv.addWorkload(job)
	}
}

func (inv *inventory) addPod(pod *corev1.Pod) {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || pod.Status.Phase != corev1.PodRunning {
		return
	}
	if pod.Labels[v1alpha1.LabelProxy] != "" { // A proxy's calls are those of its clients.
		inv.proxies = append(inv.proxies, &corev1.Pod{ObjectMeta: pod.ObjectMeta})
		return
	}
	workload := name{Namespace: pod.Namespace, Name: strings.TrimSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])}
	workload = cmp.Or(inv.cronJobOf[workload], workload)
	inv.running.Insert(workload)
	for _, podIP := range pod.Status.PodIPs {
		if ip, err := netip.ParseAddr(podIP.IP); err == nil && !pod.Spec.HostNetwork {
			inv.workloadAt[ip] = workload
		}
	}
}

func (inv *inventory) workload(key name) callee {
	if app, exists := inv.workloads[key]; exists {
		return calleeOf(key, app)
	}
	return callee{}
}

// canonicalHost removes the port, the trailing dot and capital letters.
func canonicalHost(host string) string {
	if withoutPort, _, err := net.SplitHostPort(host); err == nil {
		host = withoutPort
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// resolve finds what a pod in a namespace reaches under a host name or IP address.
func (inv *inventory) resolve(namespace, host string) callee {
	host = canonicalHost(host)
	if ip, err := netip.ParseAddr(host); err == nil {
		return inv.resolveAddress(ip.Unmap())
	}
	found := inv.resolveName(namespace, host)
	if app, routed := inv.ofHost[cmp.Or(found.name, host)]; routed { // An ExternalName can also lead to a GlobalService.
		return calleeOf(name{}, app)
	}
	return found
}

func (inv *inventory) resolveAddress(ip netip.Addr) callee {
	if service, found := inv.serviceAt[ip]; found {
		return inv.services[service]
	}
	if workload, found := inv.workloadAt[ip]; found {
		return inv.workload(workload)
	}
	if !ip.IsGlobalUnicast() || slices.ContainsFunc(inv.podNetworks, func(n netip.Prefix) bool { return n.Contains(ip) }) {
		return callee{} // The pod has ended.
	}
	return callee{v1alpha1.CalleeExternal, ip.String()}
}

// resolveName follows a pod's DNS search path: NAME, NAME.NAMESPACE and NAME.NAMESPACE.svc, each after an optional pod name.
func (inv *inventory) resolveName(namespace, host string) callee {
	relative, _, inCluster := strings.Cut(host+".", ".svc.")
	parts := strings.Split(strings.TrimSuffix(relative, "."), ".")
	last := len(parts) - 1
	var candidates []name
	if !inCluster && last <= 1 {
		candidates = append(candidates, name{Namespace: namespace, Name: parts[last]})
	}
	if last == 1 || last == 2 {
		candidates = slices.Insert(candidates, 0, name{Namespace: parts[last], Name: parts[last-1]})
	}
	for _, key := range candidates {
		if service, exists := inv.services[key]; exists {
			return service
		}
	}
	if inCluster || last == 0 || len(validation.IsDNS1123Subdomain(host)) > 0 { // Istio and Hubble also report words such as "unknown".
		return callee{}
	}
	return callee{v1alpha1.CalleeExternal, host}
}
