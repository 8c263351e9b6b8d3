// Package builtin is the one list of the traffic drivers that the hub has. The watch, the
// admission of GlobalServices and their conditions all read it.
package builtin

import (
	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/dns"
)

// Kinds returns the list.
func Kinds() traffic.Kinds {
	return traffic.Kinds{
		dns.Kind(),
	}
}
