package effector

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/guard"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// withoutTaken omits the built-in drivers that have the name of a socket driver. A later release added
// such a driver, and an upgrade must not hand it the socket driver's datasets.
func withoutTaken(list catalog.List, sockets map[string]string) catalog.List {
	kept := catalog.List{}
	for _, entry := range list {
		if sockets[entry.Name] == "" || entry.Name == guard.ReleasedDriver {
			kept = append(kept, entry)
		}
	}
	return kept
}

// newDrivers makes the drivers of the catalog.
func newDrivers(cfg Config, guards guardclient.Hosts) (map[string]driver.Driver, error) {
	if cfg.Drivers != nil {
		return cfg.Drivers, nil
	}
	drivers := map[string]driver.Driver{}
	for _, entry := range cfg.Catalog {
		d, err := entry.New(catalog.Agent{Cluster: cfg.Cluster, Namespace: cfg.Namespace, RESTConfig: cfg.RESTConfig,
			Secrets: cfg.Secrets, Guards: guards, Settings: cfg.Settings[entry.Name], Log: cfg.Log.With("driver", entry.Name)})
		if err != nil {
			return nil, fmt.Errorf("cannot initialize dataset driver %s: %w", entry.Name, err)
		}
		drivers[entry.Name] = d
	}
	for name := range cfg.Settings {
		if drivers[name] == nil {
			return nil, fmt.Errorf("--driver-settings has settings for driver %q, but the built-in drivers are %s: correct the driver's name",
				name, strings.Join(cfg.Catalog.Names(), ", "))
		}
	}
	return drivers, nil
}

// mismatch returns an error if the dataset's guard runs the database of another driver.
func (e *Effector) mismatch(role *agentv1.RoleGrant) error {
	if e.cfg.Catalog.Find(role.GetDriver()).Guard == nil {
		return nil
	}
	k := keyOf(role.GetDataset())
	status, _, attached := e.guards.Host(k.namespace, k.name).Status()
	if runs := cmp.Or(status.GetDriver(), guard.ReleasedDriver); attached && runs != role.GetDriver() {
		return fmt.Errorf("dataset %s has driver %s, but its database pod in cluster %s runs %s. Start tripod-guard with --driver=%[2]s, or correct spec.driver",
			k, role.GetDriver(), e.cfg.Cluster, runs)
	}
	return nil
}
