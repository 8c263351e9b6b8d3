package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"tripod.dev/tripod/failover/traffic/probe"
)

// ClientProberConfig describes a Prometheus blackbox exporter at a client site.
type ClientProberConfig struct {
	// Name identifies the prober in messages.
	Name string `json:"name"`
	// URL is the exporter's base URL, such as http://192.0.2.9:9115.
	URL string `json:"url"`
	// Module is a TCP module in the exporter's configuration. The default is tcp_connect.
	Module string `json:"module,omitempty"`
}

func (c ClientProberConfig) blackbox() (probe.Blackbox, error) {
	address, err := url.Parse(c.URL)
	if err != nil || address.Scheme != "http" && address.Scheme != "https" || address.Host == "" || address.User != nil {
		return probe.Blackbox{}, errors.New("its url is invalid. Write one without credentials, such as http://192.0.2.9:9115")
	}
	return probe.Blackbox{URL: address, Module: cmp.Or(c.Module, "tcp_connect")}, nil
}

func (c Config) clientProberNames() (names []string) {
	for _, p := range c.ClientProbers {
		names = append(names, p.Name)
	}
	return names
}

func (c Config) validateClientProbers() error {
	var wrong []error
	if len(c.ClientProbers) > 0 && len(c.Probes) == 0 {
		wrong = append(wrong, errors.New("clientProbers is set, but probes allows no address. List the clusters' networks and ports in probes"))
	}
	names := c.clientProberNames()
	for i, p := range c.ClientProbers {
		if _, err := p.blackbox(); err != nil {
			wrong = append(wrong, fmt.Errorf("clientProbers[%d]: %w", i, err))
		}
		if !memberName.MatchString(p.Name) || slices.Index(names, p.Name) != i {
			wrong = append(wrong, fmt.Errorf("clientProbers[%d].name is %q. Write a unique name of lowercase letters, digits and hyphens", i, p.Name))
		}
	}
	return errors.Join(wrong...)
}

func (c Config) askClientProber(ctx context.Context, name string, targets []string) ([]bool, error) {
	i := slices.Index(c.clientProberNames(), name)
	if i < 0 {
		return nil, fmt.Errorf("it is not in the configuration of hub member %s", c.Name)
	}
	exporter, err := c.ClientProbers[i].blackbox()
	if err != nil {
		return nil, err
	}
	return exporter.Probe(ctx, targets)
}
