package dns

import (
	"errors"
	"fmt"
	"net"

	"tripod.dev/tripod/failover/traffic"
)

// Name is the driver's in spec.drivers.
const Name = "DNS"

// Settings say where the authoritative DNS server listens and for what.
type Settings struct {
	// Listen is HOST:PORT for UDP and TCP; empty serves no DNS.
	Listen string `json:"listen,omitempty"`
	// Zones are answered with authority, for instance example.test.
	Zones []string `json:"zones,omitempty"`
}

// Kind is the driver's line in failover/traffic/builtin.
func Kind() traffic.Kind {
	return traffic.Kind{Name: Name, Configure: func(text traffic.Settings) (traffic.Opener, error) {
		var s Settings
		if err := text.Decode(&s); err != nil {
			return nil, err
		}
		return s.open, s.validate()
	}}
}

func (s Settings) validate() error {
	if s.Listen == "" {
		return nil
	}
	var wrong []error
	if _, _, err := net.SplitHostPort(s.Listen); err != nil {
		wrong = append(wrong, fmt.Errorf("dns.listen is %q, which is not a valid listen address. Use HOST:PORT, for example :53", s.Listen))
	}
	if len(s.Zones) == 0 {
		wrong = append(wrong, errors.New("dns.listen is set and dns.zones is empty: list the zones to serve, or remove the dns section"))
	}
	return errors.Join(wrong...)
}

// open makes the driver: a Server, or one that is off if Listen is empty.
func (s Settings) open(m traffic.Member) (traffic.Entry, error) {
	if s.Listen == "" {
		return traffic.Entry{Driver: off{}, Scope: traffic.OnEveryMember}, nil
	}
	config := Config{
		Listen: s.Listen, Zones: s.Zones, Nameservers: asNameservers(m.Configured),
		Stored: m.Stored, Carries: m.Carries, Registerer: m.Registerer, Log: m.Log,
	}
	if m.Current != nil {
		config.Current = func() []Nameserver { return asNameservers(m.Current()) }
	}
	server, err := New(config)
	if err != nil {
		return traffic.Entry{}, err
	}
	return traffic.Entry{Driver: server, Scope: traffic.OnEveryMember, Run: server.Run}, nil
}

func asNameservers(members []traffic.Peer) []Nameserver {
	servers := make([]Nameserver, len(members))
	for i, m := range members {
		servers[i] = Nameserver(m)
	}
	return servers
}
