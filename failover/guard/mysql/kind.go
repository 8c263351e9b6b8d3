// Package mysql runs Oracle MySQL for the guard. failover/driver/mysql/DESIGN.md explains its guarantees.
package mysql

import (
	"fmt"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/internal/mysqlserver"
)

// Kind is MySQL as tripod-guard knows it. Programs is the directory above bin and sbin.
func Kind() guard.Kind {
	return guard.Kind{Name: mysqlserver.Name, Programs: mysqlfamily.Installation("mysqld"), Port: 3306, User: "mysql",
		Open: open, Unguarded: mysqlfamily.Unguarded, OpenSaved: openSaved}
}

// place is one replica's volume and its environment.
type place struct{ *mysqlfamily.Place }

func open(at guard.Place) (guard.Database, error) {
	shared, err := mysqlfamily.NewPlace(at, "MySQL")
	if err == nil {
		err = shared.FinishSwap()
	}
	if err != nil {
		return guard.Database{}, fmt.Errorf("cannot prepare the database volume at startup: %w", err)
	}
	shared.Admin = "root"
	p := place{shared}
	// A commit skips its wait only after semi-synchronous replication was switched off. The counter of
	// such commits is of no use: it includes those in flight when waiting begins, and stops with the plugin.
	early := mysqlfamily.NewEarlyAnswers("Rpl_semi_sync_source_no_times", "")
	e := &engine{place: p, Lifecycle: mysqlfamily.NewLifecycle(shared, flavor, early, &mysqlfamily.Tuner{Try: p.tryOptions})}
	adopter, err := mysqlfamily.NewAdopter(shared, copier{p})
	if err != nil {
		return guard.Database{}, err
	}
	return guard.Database{
		Releaser: adopter,
		Parts: guard.Parts{Engine: e, Copier: adopter, Probe: p.Listening, Waits: e.Early, Gate: e, Tuner: e.Options, Dialect: e.Checks,
			Gauge: &mysqlfamily.Gauge{Place: shared}, Vacant: adopter.Vacant, Verifier: newVerifier(e), SemisyncQuorum: true,
			Certificates: shared.Certificates, Stager: shared.NewStagingArea(nil), LogComparer: copier{p}},
		Wait: e.Wait, Rehearse: mysqlfamily.Rehearsal{Place: shared, Engine: e, Copier: adopter}.Run,
	}, nil
}

// openSaved enables the binlog, because crash recovery needs it to commit the last transactions.
func openSaved(at guard.Place, data guard.SavedData) (guard.SavedServer, error) {
	return mysqlfamily.OpenSaved(at, data, serverBinary(at.Programs), "mysql", "--log-bin="+binaryLogs, "--relay-log="+relayLogs,
		"--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--skip-replica-start", "--super-read-only", "--loose-mysqlx=OFF",
		"--secure-file-priv=NULL", "--innodb-redo-log-capacity=32M", "--auto-generate-certs=OFF", "--performance-schema=OFF")
}
