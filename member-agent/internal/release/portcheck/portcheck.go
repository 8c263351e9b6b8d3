// Package portcheck finds new pods that are ready but do not listen where their Services send requests.
//
// A NetworkPolicy may refuse the agent's connections, and charts declare ports on which nothing listens. A pod is
// therefore checked only on the ports on which its Service accepted the agent's connections before the change.
package portcheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/internal/release/podport"
)

const dialTimeout = 500 * time.Millisecond

// Port is a TCP port of a Service. Its JSON form is persisted.
type Port struct {
	Service string `json:"service"`
	// Name is the port's name in the Service, and Target the number or name of the pods' port.
	Name   string `json:"name"`
	Target string `json:"target"`
}

// Answering returns the ports on which a ready pod of the Service accepts a connection now.
func Answering(ctx context.Context, client kubernetes.Interface, namespace string, ports []Port) (answering []Port) {
	accepted := make([]bool, len(ports))
	var dialing sync.WaitGroup
	for i, port := range ports {
		dialing.Go(func() {
			options := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + port.Service}
			if list, err := client.DiscoveryV1().EndpointSlices(namespace).List(ctx, options); err == nil {
				ip, number := readyEndpoint(list.Items, port.Name)
				accepted[i] = ip != "" && dial(ctx, ip, number) == nil
			}
		})
	}
	dialing.Wait()
	for i, port := range ports {
		if accepted[i] {
			answering = append(answering, port)
		}
	}
	return answering
}

// readyEndpoint skips the EndpointSlices that users have written, which can name any address.
func readyEndpoint(all []discoveryv1.EndpointSlice, portName string) (ip string, number int32) {
	for _, slice := range all {
		port := slices.IndexFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return ptr.Deref(p.Name, "") == portName && p.Port != nil })
		ready := slices.IndexFunc(slice.Endpoints, func(e discoveryv1.Endpoint) bool { return ptr.Deref(e.Conditions.Ready, true) })
		if port >= 0 && ready >= 0 && slice.Labels[discoveryv1.LabelManagedBy] == "endpointslice-controller.k8s.io" {
			return slice.Endpoints[ready].Addresses[0], *slice.Ports[port].Port
		}
	}
	return "", 0
}

// Check returns an error if a pod lacks the target of a port, or refuses connections to it. A timeout proves nothing.
func Check(ctx context.Context, pod *corev1.Pod, ports []Port) error {
	for _, port := range ports {
		number, _ := podport.Resolve(&pod.Spec, intstr.Parse(port.Target), corev1.ProtocolTCP)
		if number == 0 || pod.Status.PodIP != "" && errors.Is(dial(ctx, pod.Status.PodIP, number), syscall.ECONNREFUSED) {
			return fmt.Errorf("pod %s is ready, but does not accept connections on port %s, to which Service %s sends requests. "+
				"If that is intended, or if a new NetworkPolicy refuses the agent, annotate the Service with %s=true",
				pod.Name, port.Target, port.Service, v1alpha1.AnnotationSkipServiceChecks)
		}
	}
	return nil
}

func dial(ctx context.Context, ip string, port int32) error {
	return netprobe.TCP(ctx, net.JoinHostPort(ip, strconv.Itoa(int(port))), dialTimeout)
}
