// Package builtin is the one list of the traffic drivers that the hub has. The watch, the
// admission of GlobalServices and their conditions all read it.
package builtin

import (
	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config has the settings of each driver.
type Config struct {
	DNS dns.Config
}

// Open makes the drivers of one hub member. It starts nothing.
func Open(config Config) (traffic.List, error) {
	var list traffic.List
	config.DNS.Carries = func(g *v1alpha1.GlobalService) bool { return list.Carries(dns.Name, g) }
	for _, open := range []func() (traffic.Entry, error){
		config.DNS.Open,
	} {
		entry, err := open()
		if err != nil {
			return nil, err
		}
		list = append(list, entry)
	}
	return list, nil
}
