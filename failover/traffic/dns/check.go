package dns

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"tripod.dev/tripod/failover/traffic"
)

// longestName is that of RFC 1035, written with dots and without the final one.
const longestName = 253

var label = regexp.MustCompile(`^[A-Za-z0-9_]([-A-Za-z0-9_]{0,61}[A-Za-z0-9_])?$`)

// Check implements traffic.Driver.
func (s *Server) Check(route traffic.Route) []string {
	faults := malformed(route)
	name := dns.CanonicalName(route.Host)
	switch zone := s.zoneOf(name); {
	case hostFault(route.Host) != "":
	case zone == "":
		faults = append(faults,
			fmt.Sprintf("the hub's DNS server cannot serve spec.host %q, which is in none of the hub's zones (%s). "+
				"Choose a host in one of those zones, or add its zone to dns.zones in every hub member's hub.yaml",
				route.Host, strings.Join(s.config.Zones, ", ")))
	default:
		if _, taken := s.nameserver(zone, name); taken {
			faults = append(faults, fmt.Sprintf("spec.host %q is reserved for a hub member that is a name server of the zone: choose another host", route.Host))
		}
	}
	return faults
}

// malformed says what of a route no DNS server could answer.
func malformed(route traffic.Route) []string {
	var faults []string
	add := func(fault string) {
		if fault != "" && !slices.Contains(faults, fault) {
			faults = append(faults, fault)
		}
	}
	add(hostFault(route.Host))
	for _, e := range route.Endpoints {
		add(addressFault(e.Address))
		add(targetFault(e.Cluster, route.Host))
	}
	return faults
}

func hostFault(host string) string {
	for part := range strings.SplitSeq(strings.TrimSuffix(host, "."), ".") {
		switch {
		case label.MatchString(part):
		case strings.Contains(part, "*"):
			return fmt.Sprintf("spec.host %q has a wildcard, which the hub's DNS server does not support: declare a GlobalService for each host name", host)
		case strings.ContainsFunc(part, func(r rune) bool { return r > '~' }):
			return fmt.Sprintf("spec.host %+q is not ASCII: write an international name in its xn-- form", host)
		default:
			return fmt.Sprintf(
				"spec.host %q is not a DNS name. Use a name such as app.example.com, without a scheme or port. "+
					"Each part may have up to 63 letters, digits and inner hyphens", host)
		}
	}
	return ""
}

func addressFault(address string) string {
	ip, err := netip.ParseAddr(address)
	switch {
	case err != nil:
		return fmt.Sprintf("spec.endpoints has the invalid address %q: give an IPv4 or IPv6 address, without port, brackets or host name", address)
	case ip.Zone() != "" || ip.Unmap().IsUnspecified() || ip.IsMulticast():
		return fmt.Sprintf("spec.endpoints has the address %q, to which no client can connect: give the address of a node or a load balancer", address)
	}
	return ""
}

// targetFault is about CLUSTER.HOST, the target of a service record.
func targetFault(cluster, host string) string {
	switch {
	case !label.MatchString(cluster):
		return fmt.Sprintf("spec.endpoints has the cluster %q, which is not a valid cluster name: use one from `kubectl get clusters`", cluster)
	case len(cluster)+1+len(traffic.CanonicalHost(host)) > longestName:
		return fmt.Sprintf("spec.host %q is too long for the SRV target name. With the prefix \"%s.\", it exceeds the DNS limit of %d characters. Shorten the host",
			host, cluster, longestName)
	}
	return ""
}
