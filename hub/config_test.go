package hub

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const goodConfig = `
name: hub-a
dataDir: /var/lib/tripod
hubTokenFile: /etc/tripod/hub-token
members:
- {name: hub-a, region: north, center: north-1, address: 192.0.2.1}
- {name: hub-b, region: north, center: north-2, address: 192.0.2.2}
- {name: hub-c, region: south, center: south-1, address: 192.0.2.3}
`

func adding(line string) func(string) string { return func(s string) string { return s + line } }

func replacing(old, with string) func(string) string {
	return func(s string) string { return strings.Replace(s, old, with, 1) }
}

func TestLoadConfig(t *testing.T) {
	tests := map[string]struct {
		change func(string) string
		want   string // part of the error; empty means none
	}{
		"a good file is taken":                 {change: func(s string) string { return s }},
		"dns is taken at its released place":   {change: adding("dns: {listen: ':53', zones: [example.test]}\n")},
		"dns is taken under traffic":           {change: adding("traffic: {dns: {listen: ':53', zones: [example.test]}}\n")},
		"dns is checked at its released place": {change: adding("dns: {listen: ':53'}\n"), want: "dns.zones is empty"},
		"dns at both places is refused":        {change: adding("dns: {zones: [a.test]}\ntraffic: {dns: {}}\n"), want: "DNS is configured twice"},
		"a traffic driver names a misspelt setting": {
			change: adding("traffic: {DNS: {zone: a.test}}\n"), want: `traffic driver DNS: unknown field "zone", expected one of listen, zones`,
		},
		"a misspelt field is named": {
			change: func(s string) string { return s + "bootstrp: true\n" },
			want:   `line 9: unknown field "bootstrp", expected one of name, dataDir, bootstrap`,
		},
		"a name that is no member is refused": {
			change: func(s string) string { return strings.Replace(s, "name: hub-a\ndata", "name: hub-x\ndata", 1) },
			want:   `name is "hub-x", which is not listed in members`,
		},
		"an even number of first members is refused": {
			change: func(s string) string {
				return "bootstrap: true\n" + s + "- {name: hub-d, region: south, center: south-1, address: 192.0.2.4}\n"
			},
			want: "members has 4 entries",
		},
		"a member that joins may be the fourth": {
			change: func(s string) string {
				return s + "- {name: hub-d, region: south, center: south-1, address: 192.0.2.4}\n"
			},
		},
		"a member is not dead within minutes": {
			change: func(s string) string { return s + "removeDeadMembersAfter: 10m\n" },
			want:   "Use at least 1h",
		},
		"a drill has a quarter of an hour at least": {
			change: func(s string) string { return s + "drillTimeout: 3m\n" },
			want:   "Use at least 15m",
		},
		"a history of seconds is refused": {
			change: func(s string) string { return s + "storeHistory: 30s\n" },
			want:   "Use at least 10m",
		},
		"an audit log of negative size is refused": {
			change: func(s string) string { return s + "audit: {maxSizeMB: -1}\n" },
			want:   "audit.maxAgeDays must not be negative",
		},
		"a network for direct access may be named": {
			change: func(s string) string { return s + "directAccess: {allow: [10.20.0.0/16]}\n" },
		},
		"an address for direct access that is no network is refused": {
			change: func(s string) string { return s + "directAccess: {allow: [north-1.example.test]}\n" },
			want:   "not a network in CIDR notation",
		},
		"a quota may have a unit": {change: func(s string) string { return s + "storeQuota: 16Gi\n" }},
		"a store without a quota is refused": {
			change: func(s string) string { return s + "storeQuota: 0\n" },
			want:   "must be at least 64Mi",
		},
		"an address that stands twice is refused": {
			change: func(s string) string { return strings.Replace(s, "192.0.2.3", "192.0.2.2", 1) },
			want:   "is listed twice",
		},
		"a missing token is explained": {
			change: func(s string) string { return strings.Replace(s, "hubTokenFile: /etc/tripod/hub-token\n", "", 1) },
			want:   "openssl rand",
		},
		"drivers beside the agents may be named": {change: func(s string) string { return s + "drivers: [register, shelf]\n" }},
		"a driver that is built in is not named": {
			change: func(s string) string { return s + "drivers: [shelf, postgresql]\n" },
			want:   `drivers[1] is "postgresql", which is built in`,
		},
		"a driver that stands twice is refused": {
			change: func(s string) string { return s + "drivers: [shelf, shelf]\n" },
			want:   "drivers[1] (shelf) is listed twice",
		},
		"a driver whose name is none is refused": {
			change: func(s string) string { return s + "drivers: [My Shelf]\n" },
			want:   "use lower-case letters",
		},
		"an address with a port": {replacing("192.0.2.1", `"192.0.2.1:6443"`),
			`members[0]: address is "192.0.2.1:6443", which is invalid. Write only a host name or an IP address`},
		"an IPv6 address is taken": {replacing("192.0.2.1", `"2001:db8::1"`), ""},
		"a misspelt field of a member": {replacing("center: north-2", "centre: north-2"),
			`line 7: unknown field "members[1].centre", expected one of name, region, center`},
		"a tab before a list item":         {replacing("- {name: hub-b", "\t- {name: hub-b"), "line 7 is indented with a tab"},
		"a relative data folder":           {replacing("/var/lib/tripod", "data"), "Write an absolute path"},
		"a size as people say it":          {adding("storeQuota: 8 GB"), "line 9: storeQuota must be a size without a space or a B, such as 8Gi"},
		"a time in days":                   {adding("removeDeadMembersAfter: 3d"), "line 9: removeDeadMembersAfter must be a duration in h, m or s"},
		"a number with a unit":             {adding("audit: {maxSizeMB: 100MB}"), "audit.maxSizeMB must be a whole number"},
		"one word for a list":              {adding("drivers: shelf"), "drivers must be a list"},
		"a comment in Latin-1":             {adding("# Z\xfcrich"), "line 9 is not UTF-8"},
		"a Markdown fence":                 {adding("```"), "line 9 is a Markdown code fence"},
		"a second document":                {adding("---\nprofile: WAN"), "line 9 begins a second YAML document"},
		"a last separator is taken":        {adding("---\n"), ""},
		"a profile in lower case is taken": {adding("profile: wan"), ""},
		"an unknown profile is refused": {
			change: func(s string) string { return s + "profile: MOON\n" },
			want:   "use LAN, WAN or Fast",
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "hub.yaml")
			if err := os.WriteFile(path, []byte(test.change(goodConfig)), 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := LoadConfig(path)
			switch {
			case test.want == "" && err != nil:
				t.Errorf("LoadConfig: %v", err)
			case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
				t.Errorf("LoadConfig: got %v, want an error with %q", err, test.want)
			}
		})
	}
}

func TestAMemberOnEveryInterfaceKnowsEachAsItsOwn(t *testing.T) {
	c := Config{Name: "a", Listen: "0.0.0.0", Members: []MemberConfig{{Name: "a", Address: "hub.example.test"}}}
	if names := c.ownNames(); !slices.Contains(names, "hub.example.test") || !slices.Contains(names, "127.0.0.1") {
		t.Errorf("the member's own names are %v", names)
	}
	c.Listen = "0.0.0.0:6443"
	if err := c.validateListeners(); err == nil || !strings.Contains(err.Error(), "without a port") {
		t.Errorf("listen with a port: %v", err)
	}
}

func TestADriverBesideTheAgentsHasNoTraitsOfItsBuiltInNamesake(t *testing.T) {
	if !(Config{}).driverTraits()["velero"].FromBackup || (Config{Drivers: []string{"velero"}}).driverTraits()["velero"].FromBackup {
		t.Error("the built-in driver velero begins with a backup, and a driver of that name beside the agents does not")
	}
}
