// Package builtin is the one list of the traffic drivers that the hub has. The watch, the
// admission of GlobalServices and their conditions all read it.
package builtin

import (
	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/failover/traffic/internal/incluster"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Kinds returns the list.
func Kinds() traffic.Kinds {
	return traffic.Kinds{
		dns.Kind(),
		incluster.Kind(v1alpha1.TrafficService),
		incluster.Kind(v1alpha1.TrafficGateway),
		incluster.Kind(v1alpha1.TrafficIstio),
	}
}
