package effector

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/guard"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// withoutTaken leaves out the drivers whose names sockets have. Such a driver was built in by a
// later release than the socket's, and must not take the socket's datasets over by an upgrade.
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
func newDrivers(cfg Config, guards *links) (map[string]driver.Driver, error) {
	if cfg.Drivers != nil {
		return cfg.Drivers, nil
	}
	drivers := map[string]driver.Driver{}
	for _, entry := range cfg.Catalog {
		d, err := entry.New(catalog.Agent{Cluster: cfg.Cluster, Namespace: cfg.Namespace, RESTConfig: cfg.RESTConfig,
			Secrets: cfg.Secrets, Guards: guards, Settings: cfg.Settings[entry.Name], Log: cfg.Log.With("driver", entry.Name)})
		if err != nil {
			return nil, fmt.Errorf("effector: driver %s: %w", entry.Name, err)
		}
		drivers[entry.Name] = d
	}
	for name := range cfg.Settings {
		if drivers[name] == nil {
			return nil, fmt.Errorf("effector: there are settings for driver %q, and built in are %s", name, strings.Join(cfg.Catalog.Names(), ", "))
		}
	}
	return drivers, nil
}

// mismatch fails when the dataset's guard runs the database of another driver than the role's.
func (e *Effector) mismatch(role *agentv1.RoleGrant) error {
	if e.cfg.Catalog.Find(role.GetDriver()).Guard == nil {
		return nil
	}
	k := keyOf(role.GetDataset())
	status, _, attached := e.links.Host(k.namespace, k.name).Status()
	if runs := cmp.Or(status.GetDriver(), guard.ReleasedDriver); attached && runs != role.GetDriver() {
		return fmt.Errorf("dataset %s has driver %s, and its guard in cluster %s runs %s: give tripod-guard --driver=%[2]s, or correct spec.driver",
			k, role.GetDriver(), e.cfg.Cluster, runs)
	}
	return nil
}
