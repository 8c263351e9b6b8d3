// Package mariadb runs a MariaDB for the guard: its files, its programs, and SQL over its local
// socket. failover/driver/mariadb/DESIGN.md says on what each promise rests.
package mariadb

import (
	"fmt"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// Kind is MariaDB as tripod-guard knows it. Programs is the folder above bin and sbin.
func Kind() guard.Kind {
	return guard.Kind{Name: server.Name, Programs: installation(), Port: 3306, User: "mysql",
		Open: open, Unguarded: mysqlfamily.Unguarded, OpenSaved: openSaved}
}

func open(at guard.Place) (guard.Database, error) {
	p, err := newPlace(at)
	if err != nil {
		return guard.Database{}, err
	}
	e, c := newEngine(p), copies{p}
	if err := c.FinishSwap(); err != nil {
		return guard.Database{}, fmt.Errorf("cannot prepare the database volume at startup: %w", err)
	}
	adopter, err := mysqlfamily.NewAdopter(p.Place, c)
	if err != nil {
		return guard.Database{}, err
	}
	p.publishCrashCheck(nil)
	return guard.Database{
		Releaser: adopter,
		Parts: guard.Parts{Engine: e, Copier: adopter, Probe: p.Listening, Waits: e.Early, Gate: e, Tuner: e.Options, Gauge: &mysqlfamily.Gauge{Place: p.Place},
			Vacant: adopter.Vacant, Verifier: newVerifier(p), CrashCheck: p.crashCheck.Load, Dialect: e.Checks, Certificates: p.Certificates,
			Stager: p.NewStagingArea(func() { p.publishCrashCheck(nil) }), LogComparer: c},
		Wait: e.Wait, Rehearse: mysqlfamily.Rehearsal{Place: p.Place, Engine: e, Copier: adopter}.Run,
	}, nil
}

// installation prefers /usr to the PATH, because /usr is the released default.
func installation() string {
	if mysqlfamily.Exists("/usr/sbin/mariadbd") {
		return "/usr"
	}
	return mysqlfamily.Installation("mariadbd")
}

// openSaved enables the binlog, because crash recovery needs it to commit the last transactions.
func openSaved(at guard.Place, data guard.SavedData) (guard.SavedServer, error) {
	return mysqlfamily.OpenSaved(at, data, "sbin/mariadbd", "mariadb", "--log-bin="+binaryLogs, "--relay-log="+relayLogs,
		"--skip-slave-start", "--transaction-read-only", "--innodb-log-file-size=32M")
}
