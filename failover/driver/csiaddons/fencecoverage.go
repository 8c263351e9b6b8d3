package csiaddons

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
)

const (
	// annotationStorageNetwork is "separate" on a NetworkFence if nodes do not reach the storage from their internal IP addresses.
	annotationStorageNetwork = "tripod.dev/storage-network"
	nodeAddressesLifetime    = 30 * time.Second
)

// checkedCIDRs returns the ranges in which the hub must find the other cluster's nodes, or nil if it cannot check that.
func checkedCIDRs(fence *unstructured.Unstructured) []string {
	if fence == nil || fence.GetAnnotations()[annotationStorageNetwork] == "separate" {
		return nil
	}
	cidrs, _, _ := unstructured.NestedStringSlice(fence.Object, "spec", "cidrs")
	return cidrs
}

// nodeAddressCache lists the nodes once for all datasets. The zero value is ready.
type nodeAddressCache struct {
	mu        sync.Mutex
	addresses []string
	expires   time.Time
}

// get returns the sorted internal IP addresses of the cluster's nodes. The caller must not change them.
func (c *nodeAddressCache) get(ctx context.Context, nodes corev1client.NodeInterface) ([]string, error) {
	c.mu.Lock()
	addresses, valid := c.addresses, time.Now().Before(c.expires)
	c.mu.Unlock()
	if valid {
		return addresses, nil
	}
	list, err := nodes.List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil, fmt.Errorf("cannot list the nodes: %w", err)
	}
	addresses = nil
	for _, node := range list.Items {
		for _, address := range node.Status.Addresses {
			if address.Type == corev1.NodeInternalIP {
				addresses = append(addresses, address.Address)
			}
		}
	}
	slices.Sort(addresses)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses, c.expires = addresses, time.Now().Add(nodeAddressesLifetime)
	return addresses, nil
}
