// Package mariadb is the driver of MariaDB's replication by GTID. The guard does what needs the
// files or the process; the driver looks from outside, by SQL over TLS, and decides. DESIGN.md
// says on what each promise rests.
package mariadb

import (
	"context"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/internal/semisync"
	"tripod.dev/tripod/internal/mysql/gtid"
	"tripod.dev/tripod/internal/mysql/server"
)

// Driver implements driver.Driver.
type Driver struct{ *shared }

type shared = semisync.Driver

// New returns a driver that connects to nothing yet.
func New(guards guardclient.Hosts, secrets catalog.Secrets) *Driver {
	return &Driver{semisync.New(flavor, guards, secrets)}
}

// Entry is the driver's line in failover/driver/builtin.
func Entry() catalog.Entry {
	return flavor.Entry(func(a catalog.Agent) driver.Driver { return New(a.Guards, a.Secrets) })
}

var flavor = &semisync.Flavor{
	Name: server.Name, Version: "10.11", Product: "MariaDB",
	Options: server.Options, CheckOption: server.CheckOption,
	ReadState: readState, Transactions: transactions, SourcePrefix: "Rpl_semi_sync_master_", ChecksCrashes: true,
	VersionCheck: versionCheck, TimeZoneTool: "mariadb-tzinfo-to-sql",
	ReplicaDisabledEvents: "SELECT concat(db, '.', name) AS name FROM mysql.event WHERE ? AND status = 'SLAVESIDE_DISABLED'",
	WithLockTimeout:       func(query string) string { return "SET STATEMENT lock_wait_timeout = 2 FOR " + query },
}

func readState(ctx context.Context, c *server.Client) (semisync.State, error) {
	state, err := c.State(ctx)
	if err != nil || state.Writable {
		return semisync.State{Writable: state.Writable, Position: positionOf(state.History), GTIDs: state.History.String()}, err
	}
	r, err := c.Replication(ctx)
	return semisync.State{Position: positionOf(r.OnDisk(state.History)), Replication: r}, err
}

func transactions(position string) int64 {
	history, err := gtid.Parse(position)
	if err != nil {
		return 0
	}
	return history.Count()
}

// positionOf counts in transactions. Each start of a primary begins a branch.
func positionOf(h gtid.History) driver.Position {
	return driver.Position{Text: h.Position().String(), Bytes: h.Count(), Timeline: int64(len(h))}
}

func versionCheck(text string) driver.Check {
	version, err := server.ParseVersion(text)
	if err == nil {
		err = version.CheckSupported()
	}
	if err != nil {
		return driver.Check{Name: "Version", Problem: err.Error()}
	}
	if err := version.CheckTested(); err != nil {
		return driver.Check{Name: "Version", Problem: err.Error(), Advisory: true}
	}
	return driver.Check{Name: "Version"}
}
