package effector_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	mysqlimport "tripod.dev/tripod/internal/imports/mysql"
	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/podexectest"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/released"
)

// The samples of this file are the volumes of a primary and its synchronous standby after a power
// loss. Today's guards must start both, resume replication, and promote the standby.

var sampledCenters = []string{"north-1", "north-2"}

// takeVolumes powers the fleet off and moves the sampled volumes into one directory.
func (f *fleet) takeVolumes() string {
	dir := f.t.TempDir()
	for _, name := range sampledCenters {
		pids := below(f.centers[name].guard.Process.Pid)
		f.powerOff(name)
		f.awaitExit(pids)
		must(f.t, os.Rename(filepath.Join(f.centers[name].dir, "volume"), filepath.Join(dir, name)))
	}
	return dir
}

// awaitExit returns when none of the processes has a working directory, as after their exit.
func (f *fleet) awaitExit(pids []int) {
	for _, pid := range pids {
		wait(f.t, time.Minute, fmt.Sprint("process ", pid, " exits"), func() bool {
			_, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid))
			return err != nil
		})
	}
}

// startOnVolumes starts guards on the extracted volumes, in the roles that the volumes had.
func (f *fleet) startOnVolumes(extract func(into string)) {
	dir := f.t.TempDir()
	extract(dir)
	f.commit(func() { f.primary, f.epoch, f.syncSet, f.revision = "north-1", 1, sampledCenters, 1000 })
	for _, name := range sampledCenters {
		volume := filepath.Join(f.centers[name].dir, "volume")
		must(f.t, os.Remove(volume))
		must(f.t, os.Rename(filepath.Join(dir, name), volume))
		f.comeBack(name)
	}
	f.waitState("north-2", "Streaming")
	f.waitState("north-1", "Running")
}

func TestReleasedPostgreSQLVolumes(t *testing.T) {
	if os.Getenv("POSTGRESQL_PROGRAMS") != "" {
		t.Skip("the samples require the default major version of PostgreSQL")
	}
	t.Parallel()
	insert := func(f *fleet, values string) {
		f.query("north-1", func(conn *pgx.Conn) error {
			_, err := conn.Exec(f.t.Context(), "INSERT INTO transfer VALUES "+values)
			return err
		})
	}
	released.SampleDirectory(t, "tripod-guard-postgresql.tar.xz", func(t *testing.T) string {
		f := newFleet(t, "north-1", "north-2", "south-1")
		f.form()
		insert(f, "(1), (2), (3)")
		return f.takeVolumes()
	}, func(t *testing.T, extract func(string)) {
		f := newFleet(t, sampledCenters...)
		f.startOnVolumes(extract)
		insert(f, "(4)")
		f.powerOff("north-1")
		f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
		f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
		f.mustHold("north-2", []int{1, 2, 3, 4})
	})
}

func TestReleasedMariaDBVolumes(t *testing.T) {
	t.Parallel()
	released.SampleDirectory(t, "tripod-guard-mariadb.tar.xz", func(t *testing.T) string {
		f := formedMariaDBs(t)
		f.transfers("north-1", 3)
		f.agree("north-1", "north-2")
		return f.takeVolumes()
	}, func(t *testing.T, extract func(string)) {
		f := &mariadbs{fleet: newFleet(t, sampledCenters...), sent: 3, told: []int{1, 2, 3}}
		f.commit(func() {
			f.driver, f.guardFlags = server.Name, []string{"--driver=mariadb", "--user=nobody"}
			f.parameters = map[string]string{"innodb_buffer_pool_size": "32M", "max_connections": "40"}
		})
		f.startOnVolumes(extract)
		wait(t, time.Minute, "north-1 accepts a write", func() bool { return f.transfer(t.Context(), f.client("north-1"), "") == nil })
		f.powerOff("north-1")
		f.failOver("north-2")
		f.agree("north-2")
	})
}

// The database of this sample was imported, so the volumes also have the table in which tripodctl records imports.
func TestReleasedMySQLVolumes(t *testing.T) {
	if *mysqlPrograms == "" || !bytes.Contains(released.Pipe(t, nil, filepath.Join(*mysqlPrograms, "bin", "mysqld"), "--version"), []byte("Ver 8.4.")) {
		t.Skip("the sample requires MySQL 8.4, with which `make test-mysql` runs it")
	}
	released.SampleDirectory(t, "tripod-guard-mysql.tar.xz", func(t *testing.T) string {
		r := newMySQLImportRig(t)
		must(t, r.start())
		must(t, r.cutover())
		r.target.transfers("north-1", 3)
		r.target.agree("north-1", "north-2")
		return r.target.takeVolumes()
	}, func(t *testing.T, extract func(string)) {
		f := &mariadbs{fleet: newFleet(t, sampledCenters...), sent: 3, told: []int{1, 2, 3}}
		f.commit(func() {
			f.driver, f.guardFlags = "mysql", []string{"--driver=mysql", "--user=nobody", "--programs=" + *mysqlPrograms}
			f.parameters = map[string]string{"innodb_buffer_pool_size": "32M", "max_connections": "40"}
		})
		f.startOnVolumes(extract)
		f.awaitWrites("north-1")
		f.powerOff("north-1")
		f.failOver("north-2")
		f.agree("north-2")

		importer := mysqlimport.Importer{Out: t.Output(), Primary: func(context.Context) (podexec.Pod, error) {
			return podexec.Pod{Volume: f.volume("north-2"), Programs: *mysqlPrograms, Exec: podexectest.Exec}, nil
		}}
		status, err := importer.Status(t.Context(), "ledger")
		must(t, err)
		released.Equal(t, status.Phase, workflow.Completed)
	})
}
