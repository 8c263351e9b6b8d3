// Package hub puts a hub member together: store, API server, gateway, sessions,
// view, and the work that only the leader does.
package hub

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/api/endpoint"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/hub/console"
	"tripod.dev/tripod/hub/tracing"
)

// Ports of every hub member.
const (
	APIPort  = endpoint.APIPort // Kubernetes API and gateway, HTTPS
	RPCPort  = endpoint.RPCPort // agents, members and automation, TLS
	RaftPort = "6445"           // Raft among members, mutual TLS
	EtcdPort = "2379"           // etcd v3 API among members and for backup tools, mutual TLS
)

// Config is the small file that a hub member is started with.
type Config struct {
	// Name is the name of this hub member. It must be listed in members, and it never changes.
	Name string `json:"name"`
	// DataDir is the directory for all of this member's data. It must be on a durable disk.
	DataDir string `json:"dataDir"`
	// Bootstrap must be true on exactly one member of a new hub. That member creates the hub's CA and the first Raft
	// configuration.
	Bootstrap bool `json:"bootstrap,omitempty"`
	// HubTokenFile is a file with the secret that all members share. A new member and the bootstrap member use it to
	// authenticate each other.
	HubTokenFile string `json:"hubTokenFile"`
	// Members lists hub members, including this one. A new hub must list all members; later, the list only serves to find
	// the others. `tripodctl hub members` shows the actual membership.
	Members []MemberConfig `json:"members"`
	// Listen is the IP address to listen on if the member's address does not belong to its machine, for example behind a
	// Service. 0.0.0.0 means every interface.
	Listen string `json:"listen,omitempty"`
	// PreferredCenter is the center in which the hub leader should run. If it is empty, the leader may run anywhere.
	PreferredCenter string `json:"preferredCenter,omitempty"`
	// RemoveDeadMembersAfter is how long a member may be unreachable before it is removed, for example 72h. The minimum is
	// 1h. By default, no member is removed.
	RemoveDeadMembersAfter metav1.Duration `json:"removeDeadMembersAfter,omitempty,omitzero"`
	// DrillTimeout is how long a drill may take to copy, promote and read one dataset. It must be the same on every
	// member. The default and minimum is 15m.
	DrillTimeout metav1.Duration `json:"drillTimeout,omitempty,omitzero"`
	// Profile selects the timeouts: LAN (the default), WAN, which lengthens every timeout, or Fast, which shortens leases.
	Profile string `json:"profile,omitempty"`
	// Traffic has the settings of each traffic driver, by driver name.
	Traffic map[string]json.RawMessage `json:"traffic,omitempty"`
	// DNS configures the built-in DNS server. It is the older form of traffic.dns; set only one of the two.
	DNS dns.Settings `json:"dns,omitempty"`
	// Probes lists the networks and ports in which the leader may probe the endpoints of global services. It must be the
	// same on every member. By default, nothing is probed.
	Probes []ProbeConfig `json:"probes,omitempty"`
	// ClientProbers lists Prometheus blackbox exporters that run where the clients are. They probe the endpoints that
	// probes allows. The list must be the same on every member.
	ClientProbers []ClientProberConfig `json:"clientProbers,omitempty"`
	// StoreQuota limits the used size of the hub's database. Above the limit, the hub refuses writes that add data. It
	// must be the same on every member. The default is 8Gi.
	StoreQuota *resource.Quantity `json:"storeQuota,omitempty"`
	// StoreHistory is how long old revisions are kept, unless the API servers compact them earlier, which they do every
	// five minutes. The default is 1h.
	StoreHistory metav1.Duration `json:"storeHistory,omitempty,omitzero"`
	// StoreHistoryRevisions is the maximum number of old revisions to keep. 0 means no limit.
	StoreHistoryRevisions int64 `json:"storeHistoryRevisions,omitempty"`
	// EncryptionConfigFile is your own apiserver.config.k8s.io/v1 EncryptionConfiguration, for example with a KMS. It must
	// be the same on every member. By default, the hub encrypts everything with keys that it generates and gives to
	// joining members.
	EncryptionConfigFile string `json:"encryptionConfigFile,omitempty"`
	// AuthenticationConfigFile is an apiserver.config.k8s.io/v1 AuthenticationConfiguration with OIDC issuers. It must be
	// the same on every member. Changes apply without a restart, except those to anonymous. By default, the hub accepts
	// only its own certificates and tokens.
	AuthenticationConfigFile string `json:"authenticationConfigFile,omitempty"`
	// Console configures how users sign in to the console, and the targets that its reports compare with.
	Console console.Settings `json:"console,omitempty,omitzero"`
	// AuditPolicyFile is an audit.k8s.io/v1 Policy (--audit-policy-file). By default, the hub records the metadata of all
	// requests, and the content of plans, runs and approvals.
	AuditPolicyFile string `json:"auditPolicyFile,omitempty"`
	// Audit configures where audit events are written.
	Audit AuditConfig `json:"audit,omitempty,omitzero"`
	// Tracing configures where traces are sent. By default, tracing is off.
	Tracing tracing.Config `json:"tracing,omitempty,omitzero"`
	// View limits the history of the fleet view.
	View ViewConfig `json:"view,omitempty,omitzero"`
	// Terminal limits the recordings of terminal sessions.
	Terminal TerminalConfig `json:"terminal,omitempty,omitzero"`
	// DirectAccess limits the addresses of clusters in access mode Direct.
	DirectAccess DirectAccessConfig `json:"directAccess,omitempty,omitzero"`
	// StepAccess allows plan steps to call servers on the hub members' own machines.
	StepAccess StepAccessConfig `json:"stepAccess,omitempty,omitzero"`
	// Drivers names the external dataset drivers that run next to the agents (the agents' --drivers flag). It must be the
	// same on every member. The hub refuses a dataset whose driver is neither listed nor built in.
	Drivers []string `json:"drivers,omitempty"`
}

// MemberConfig is one hub member as everyone else reaches it.
type MemberConfig struct {
	// Name is the member's name: lower-case letters, digits and hyphens.
	Name string `json:"name"`
	// Region is the region in which the member runs.
	Region string `json:"region"`
	// Center is the data center in which the member runs.
	Center string `json:"center"`
	// Address is a host name or an IP address without a port.
	Address string `json:"address"`
}

// validate names every field that is wrong.
func (m MemberConfig) validate() error {
	var wrong []error
	if !memberName.MatchString(m.Name) {
		wrong = append(wrong, fmt.Errorf("the hub member name %q is invalid; use lower-case letters, digits and '-'", m.Name))
	}
	if m.Region == "" || m.Center == "" {
		wrong = append(wrong, fmt.Errorf("hub member %s needs a region and a data center. Set the fields \"region\" and \"center\"", m.Name))
	}
	if m.Address == "" {
		wrong = append(wrong, fmt.Errorf("hub member %s needs an address. Set \"address\" to its host name or IP address", m.Name))
	} else if _, err := netip.ParseAddr(m.Address); err != nil && !hostName.MatchString(m.Address) {
		wrong = append(wrong, fmt.Errorf("address is %q, which is invalid. Write only a host name or an IP address, such as 192.0.2.1, without port, "+
			"scheme or brackets", m.Address))
	}
	return errors.Join(wrong...)
}

var hostName = regexp.MustCompile(`^[\w.-]+$`)

var memberName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// What the store is not limited to: 64 MiB, and a history in which no watch could
// catch up.
const (
	smallestQuota   = 64 << 20
	shortestHistory = 10 * time.Minute
	fewestRevisions = 1000
)

// LoadConfig reads a configuration file. Unknown fields are errors, so that a
// misspelt one is not silently ignored.
func LoadConfig(path string) (Config, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return Config{}, fmt.Errorf("cannot read the configuration file: %w. For an example file, run `tripod-hub --help`", err)
	}
	var c Config
	if err := textfile.DecodeYAML(text, &c); err != nil {
		return Config{}, fmt.Errorf("cannot parse the configuration %s: %w", path, err)
	}
	c = c.withDefaults()
	if err := errors.Join(c.Validate(), c.checkDataDir()); err != nil {
		return Config{}, fmt.Errorf("the configuration file %s is invalid: %w", path, err)
	}
	return c, nil
}

// checkDataDir refuses a relative folder, which another working directory would find empty.
// A member that has its data in one goes on.
func (c Config) checkDataDir() error {
	if _, err := os.Stat(filepath.Join(c.DataDir, "pki")); err == nil || c.DataDir == "" || filepath.IsAbs(c.DataDir) {
		return nil
	}
	return fmt.Errorf("dataDir is %q, which depends on the working directory. Write an absolute path, such as /var/lib/tripod", c.DataDir)
}

func (c Config) withDefaults() Config {
	c.Profile = strings.ToUpper(cmp.Or(c.Profile, "LAN"))
	return c
}

// Validate names every field that is wrong and how to mend it.
func (c Config) Validate() error {
	var wrong []error
	add := func(format string, args ...any) { wrong = append(wrong, fmt.Errorf(format, args...)) }
	if c.DataDir == "" {
		add("dataDir is empty. Set it to a directory on a durable disk, where this hub member will store its data")
	}
	if c.HubTokenFile == "" {
		add("hubTokenFile is empty. Set it to a file with the secret that all hub members share. To generate a secret: openssl rand -hex 32")
	}
	if c.Profile != "LAN" && c.Profile != "WAN" && c.Profile != "FAST" {
		add("profile is %q, which is not a known timing profile; use LAN, WAN or Fast", c.Profile)
	}
	if !slices.ContainsFunc(c.Members, func(m MemberConfig) bool { return m.Name == c.Name }) {
		add("name is %q, which is not listed in members. Set \"name\" to the entry of \"members\" that describes this machine", c.Name)
	}
	switch {
	case len(c.Members) == 0:
		add("the list of members is empty. Under \"members\", list every hub member with the fields name, region, center and address")
	case c.Bootstrap && len(c.Members)%2 == 0:
		add("members has %d entries, but a new hub needs an odd number of members, such as 3 or 5. An even number adds no fault tolerance", len(c.Members))
	}
	names, addresses := map[string]bool{}, map[string]bool{}
	for i, m := range c.Members {
		if err := m.validate(); err != nil {
			add("members[%d]: %w", i, err)
		}
		if names[m.Name] || addresses[m.Address] {
			add("members[%d] (%s, %s) is listed twice. Every hub member needs its own name and address", i, m.Name, m.Address)
		}
		names[m.Name], addresses[m.Address] = true, true
	}
	if after := c.RemoveDeadMembersAfter.Duration; after != 0 && after < time.Hour {
		add("removeDeadMembersAfter is %v, which could remove a hub member during a restart or maintenance. Use at least 1h, or omit the setting", after)
	}
	if limit := c.DrillTimeout.Duration; limit != 0 && limit < failover.DefaultDrill {
		add("drillTimeout is %v, which is too short. Use at least 15m, or omit it for the default of 15m", limit)
	}
	if history := c.StoreHistory.Duration; history != 0 && history < shortestHistory {
		add("storeHistory is %v, which is too short for watch clients to catch up. Use at least 10m, or omit it for the default of 1h", history)
	}
	if c.StoreHistoryRevisions != 0 && c.StoreHistoryRevisions < fewestRevisions {
		add("storeHistoryRevisions is %d, which is too few for watch clients to catch up. Use at least 1000, or omit the setting", c.StoreHistoryRevisions)
	}
	if quota := c.StoreQuota; quota != nil && quota.Value() < smallestQuota {
		add("storeQuota is %v, but this size limit for the hub's database must be at least 64Mi. Raise it, or omit it for the default of 8Gi", quota)
	}
	if err := errors.Join(c.Audit.validate(), c.Tracing.Validate(), c.View.validate(), c.Terminal.validate()); err != nil {
		wrong = append(wrong, err)
	}
	if _, err := c.allowedNetworks(); err != nil {
		wrong = append(wrong, err)
	}
	if err := c.validateDrivers(); err != nil {
		wrong = append(wrong, err)
	}
	return errors.Join(append(wrong, c.validateListeners())...)
}

func (c Config) validateListeners() error {
	var wrong []error
	add := func(format string, args ...any) { wrong = append(wrong, fmt.Errorf(format, args...)) }
	if _, err := netip.ParseAddr(c.Listen); err != nil && c.Listen != "" {
		add("listen is %q, which is invalid. Write an IP address without a port, such as 0.0.0.0, or omit the setting", c.Listen)
	}
	if _, err := c.probeable(); err != nil {
		wrong = append(wrong, err)
	}
	return errors.Join(append(wrong, c.validateTraffic(), c.validateClientProbers())...)
}

// self returns this member's own entry.
func (c Config) self() MemberConfig {
	for _, m := range c.Members {
		if m.Name == c.Name {
			return m
		}
	}
	return MemberConfig{}
}

// leaseTiming returns the lease times of the profile.
func (c Config) leaseTiming() lease.Config {
	switch c.Profile {
	case "WAN":
		return lease.WAN()
	case "FAST":
		return lease.Fast()
	}
	return lease.LAN()
}

// readToken reads the secret that all members share.
func readToken(path string) ([]byte, error) {
	text, err := textfile.Read(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("cannot read the hub token, the secret that all hub members share: %w. "+
				"Generate it with `openssl rand -hex 32` and copy the file to every hub member", err)
		}
		return nil, fmt.Errorf("cannot read the hub token: %w. The user that runs tripod-hub must be able to read hubTokenFile", err)
	}
	return bytes.TrimSpace(text), nil
}

// listenOn is where this member opens one of its ports, and reaches that port itself.
func (c Config) listenOn(port string) string {
	return net.JoinHostPort(cmp.Or(c.Listen, c.self().Address), port)
}
