package prober

import (
	"net/netip"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Rules are the destinations that one prober may connect to.
type Rules []v1alpha1.InspectionRule

// restricted are the ranges of the pod itself and of cloud metadata services. A broad rule such as 0.0.0.0/0 excludes them.
var restricted = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::/127"),
	netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fe80::/10"),
	netip.MustParsePrefix("100.100.100.200/32"), netip.MustParsePrefix("fd00:ec2::254/128"), // Alibaba Cloud and AWS
}

// RulesFor returns the rules of a policy that apply to a namespace, without the names of other namespaces.
func RulesFor(policy v1alpha1.InspectionPolicySpec, namespace string) (rules Rules) {
	for _, rule := range policy.Allow {
		if len(rule.Namespaces) == 0 || slices.Contains(rule.Namespaces, namespace) {
			rule.Namespaces = nil
			rules = append(rules, rule)
		}
	}
	return rules
}

func (rules Rules) allow(destination netip.AddrPort) bool {
	address, minBits := destination.Addr().Unmap().WithZone(""), 0
	for _, network := range restricted {
		if network.Contains(address) {
			minBits = network.Bits()
		}
	}
	return slices.ContainsFunc(rules, func(rule v1alpha1.InspectionRule) bool {
		return (len(rule.Ports) == 0 || slices.Contains(rule.Ports, int32(destination.Port()))) && contains(rule.Networks, address, minBits)
	})
}

// contains reports whether an address is in a CIDR range whose prefix has at least minBits.
func contains(networks []string, address netip.Addr, minBits int) bool {
	return slices.ContainsFunc(networks, func(text string) bool {
		network, err := netip.ParsePrefix(text)
		return err == nil && network.Bits() >= minBits && network.Contains(address)
	})
}
