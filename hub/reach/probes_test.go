package reach

import (
	"net/netip"
	"testing"
)

func TestOnlyWhatTheConfigurationNamesIsProbed(t *testing.T) {
	limits := Limits{Own: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("192.0.2.9")} }, OwnPorts: []uint16{6443}}
	allowed := []Probeable{
		{"north", []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("127.0.0.2/32")}, 443, 7000},
		{"wide", []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}, 1, 65535},
	}
	for _, test := range []struct {
		cluster, target string
		probed          bool
	}{
		{"north", "192.0.2.1:443", true},
		{"north", "192.0.2.9:7000", true},
		{"north", "127.0.0.2:443", true},
		{"north", "192.0.2.1:22", false},
		{"north", "192.0.2.1:7001", false},
		{"north", "198.51.100.1:443", false},
		{"north", "[2002:c000:201::1]:443", false},
		{"north", "192.0.2.9:6443", false},
		{"south", "192.0.2.1:443", false},
		{"wide", "198.51.100.1:22", true},
		{"wide", "127.0.0.1:22", false},
		{"wide", "[::ffff:127.0.0.1]:22", false},
		{"wide", "169.254.1.1:80", false},
	} {
		if err := limits.Probe(allowed, test.cluster, netip.MustParseAddrPort(test.target)); (err == nil) != test.probed {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
