package cnpgprotect

import (
	"cmp"
	"io"
	"math"
	"net"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/printers"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

func (p *plan) named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: p.Set.Namespace, Name: name}
}

func (p *plan) port() string { return strconv.Itoa(int(p.Port)) }

func (p *plan) address(member string) string { return net.JoinHostPort(p.hosts[member], p.port()) }

// nodePort exposes the Cluster's primary instance. It ignores readiness, so that a switchover does not wait for the next probe.
func (p *plan) nodePort() *corev1.Service {
	return &corev1.Service{ObjectMeta: p.named(p.Set.Name + "-tripod"), Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeNodePort, PublishNotReadyAddresses: true,
		Selector: cnpg.PrimarySelector(p.Set.Name),
		Ports:    []corev1.ServicePort{{Name: "postgresql", Port: cnpg.Port, NodePort: p.Port}}}}
}

// addTopology adds all members to a Cluster. They share the primary's CA, so each one connects with its own certificate.
func (p *plan) addTopology(c cnpg.Cluster, self string) {
	for _, name := range p.members() {
		external := p.source.NewExternal(name, p.hosts[name], p.port())
		external.SetParameter("application_name", self+cnpg.ApplicationSuffix)
		c.SetExternal(external)
	}
	if c.Self() != self { // Otherwise the driver may already control these fields.
		c.Set(self, "spec", "replica", "self")
		c.Follow(p.Cluster)
	}
}

// replicaCluster omits the backup settings, because two Clusters must not write to one WAL archive, and the additional Services,
// which may claim the primary's external addresses.
func (p *plan) replicaCluster(self string) cnpg.Cluster {
	c := p.source.Manifest()
	c.Remove("spec", "backup")
	c.Remove("spec", "plugins")
	c.Remove("spec", "managed", "services", "additional")
	p.addTopology(c, self)
	c.CloneFrom(p.Cluster)
	return c
}

// hubObjects has the Application before the GlobalService, which would otherwise route to its first endpoint.
func (p *plan) hubObjects() []client.Object {
	name := p.Set.Name
	seconds := func(d time.Duration) int32 { return int32(min(max(0, math.Ceil(d.Seconds())), math.MaxInt32)) }
	dataset := &v1alpha1.Dataset{ObjectMeta: p.named(name), Spec: v1alpha1.DatasetSpec{Driver: cnpg.Driver, Protection: v1alpha1.Asynchronous}}
	app := &v1alpha1.Application{ObjectMeta: p.named(name), Spec: v1alpha1.ApplicationSpec{Datasets: []string{name}, Services: []string{name},
		Objectives: v1alpha1.Objectives{RTOSeconds: seconds(p.RTO), RPOSeconds: new(seconds(p.RPO))}}}
	app.Annotations = map[string]string{v1alpha1.AnnotationCreatedBy: "protect"}
	route := &v1alpha1.GlobalService{ObjectMeta: p.named(name), Spec: v1alpha1.GlobalServiceSpec{
		Host: cmp.Or(p.Host, name+"."+p.Set.Namespace+".svc"), Drivers: []string{v1alpha1.TrafficService},
		ClusterServices: []v1alpha1.ClusterService{{Name: name + "-primary", Port: cnpg.Port}}}}
	if p.Host != "" {
		route.Spec.Drivers = append(route.Spec.Drivers, "DNS")
	}
	for _, member := range p.members() {
		dataset.Spec.Members = append(dataset.Spec.Members, v1alpha1.DatasetMember{Cluster: member, Link: v1alpha1.LinkAsynchronous, Address: p.address(member)})
		route.Spec.Endpoints = append(route.Spec.Endpoints, v1alpha1.ServiceEndpoint{Cluster: member, Address: p.hosts[member], Port: p.Port})
	}
	return []client.Object{dataset, app, route}
}

func (p *plan) printHubObjects(out io.Writer) error {
	printer := printers.NewTypeSetter(p.hub.Scheme()).ToPrinter(&printers.YAMLPrinter{})
	for _, o := range p.hubObjects() {
		if err := printer.PrintObj(o, out); err != nil {
			return err
		}
	}
	return nil
}
