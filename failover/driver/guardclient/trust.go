package guardclient

import (
	"tripod.dev/tripod/failover/driver"
)

// PeerCA returns the PEM certificates with which a driver must verify the database at address, or is empty. A driver verifies other
// replicas whenever its guard does. It does not verify the guard's own database, so that a certificate cannot fail a promotion or
// make a healthy primary look broken.
func PeerCA(guards Hosts, set driver.Dataset, address string) string {
	status, own, _ := guards.Host(set.Namespace, set.Name).Status()
	if address == own {
		return ""
	}
	return status.GetPeerCa()
}
