package postgresql

import (
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
)

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return catalog.Entry{
		Name:  Name,
		New:   func(a catalog.Agent) (driver.Driver, error) { return New(a.Guards, a.Secrets), nil },
		Guard: &catalog.Guard{SecretKeys: []string{"database", "replication-password"}, Options: Options},
	}
}
