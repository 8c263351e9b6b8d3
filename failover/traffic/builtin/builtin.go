// Package builtin is the one list of the traffic drivers that the hub has. The watch, the
// admission of GlobalServices and their conditions all read it.
package builtin

import (
	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Kinds returns the list.
func Kinds() traffic.Kinds {
	return traffic.Kinds{
		dns.Kind(),
		inClusterKind(v1alpha1.TrafficService),
		inClusterKind(v1alpha1.TrafficGateway),
		inClusterKind(v1alpha1.TrafficIstio),
	}
}
