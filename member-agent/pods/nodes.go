package pods

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// nodeListInterval is how long all replicas share one list of the nodes.
const nodeListInterval = 5 * time.Minute

type nodeAddresses struct {
	// nextList is in Unix nanoseconds.
	nextList atomic.Int64
	names    atomic.Pointer[map[string]string]
}

// NodeWithAddress returns the node that has an IP address or host name. It is empty for any other address, such as a load
// balancer's, and until the nodes have been listed.
func (c *Cluster) NodeWithAddress(ctx context.Context, host string) string {
	if due := c.nodes.nextList.Load(); time.Now().UnixNano() >= due && c.nodes.nextList.CompareAndSwap(due, time.Now().Add(nodeListInterval).UnixNano()) {
		if list, err := c.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"}); err == nil {
			names := map[string]string{}
			for _, node := range list.Items {
				for _, a := range node.Status.Addresses {
					names[strings.ToLower(a.Address)] = node.Name
				}
			}
			c.nodes.names.Store(&names)
		}
	}
	if names := c.nodes.names.Load(); names != nil {
		return (*names)[strings.ToLower(host)]
	}
	return ""
}
