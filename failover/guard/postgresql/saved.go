package postgresql

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"tripod.dev/tripod/failover/guard"
)

// savedSettings isolate a server on saved data. As arguments, they override postgresql.auto.conf.
var savedSettings = []string{
	"--config_file=/dev/null", "--ident_file=/dev/null", "--external_pid_file=", "--listen_addresses=", "--port=5432", "--ssl=off",
	"--archive_mode=off", "--primary_conninfo=", "--restore_command=", "--archive_cleanup_command=", "--recovery_end_command=",
	"--hot_standby=on", "--wal_keep_size=1000TB", "--logging_collector=off", "--log_destination=stderr",
}

// savedDefaults leave the pod's memory to the live database, and accept the replication slots in the saved directory.
var savedDefaults = []string{"--shared_buffers=16MB", "--huge_pages=off", "--shared_preload_libraries=", "--max_replication_slots=1000"}

// openSaved completes crash recovery first, so that the first query sees every commit. The server then runs as a
// standby without a primary, which rejects all writes.
func openSaved(at guard.Place, data guard.SavedData) (server guard.SavedServer, _ error) {
	binaries, err := choose(installed(at.Programs), data.Directory)
	if err := errors.Join(err, checkSeparate(data)); err != nil {
		return server, err
	}
	args, err := savedArguments(binaries, data)
	signal := filepath.Join(data.Directory, "standby.signal")
	if err := errors.Join(err, os.RemoveAll(signal), os.RemoveAll(filepath.Join(data.Directory, "postmaster.pid"))); err != nil {
		return server, err
	}
	postgres := filepath.Join(binaries.folder, "postgres")
	if err := data.Command(postgres, slices.Concat([]string{"--single"}, args, []string{"postgres"})...).Run(); err != nil {
		return server, fmt.Errorf("crash recovery failed: %w", err)
	}
	p := &volumeFiles{cfg: Config{Secrets: at.Secrets, User: at.User}}
	database, _ := p.secret("database") // the key is optional for an adopted database
	server = guard.SavedServer{Process: data.Command(postgres, args...), StopSignal: syscall.SIGINT}
	server.Client = func(name string, args ...string) *exec.Cmd {
		if name = cmp.Or(name, "psql"); exists(binaries.folder, name) {
			name = filepath.Join(binaries.folder, name)
		}
		client := exec.Command(name, args...)
		// PGHOSTADDR or PGSERVICE could redirect the client to the live database.
		client.Env = append(slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "PG") }),
			"PGHOST="+data.Scratch, "PGPORT=5432", "PGUSER=postgres", "PGDATABASE="+cmp.Or(database, "postgres"))
		return client
	}
	server.PingArgs = []string{"--no-psqlrc", "--dbname=postgres", "--command=SELECT 1"}
	return server, errors.Join(p.writeOwned(signal, nil, 0o600), p.writeOwned(filepath.Join(data.Scratch, "pg_hba.conf"), []byte(superuser), 0o600))
}

func savedArguments(binaries installation, data guard.SavedData) ([]string, error) {
	var out strings.Builder
	read := data.Command(filepath.Join(binaries.folder, "pg_controldata"), "-D", data.Directory)
	read.Stdout = &out
	if err := read.Run(); err != nil {
		return nil, fmt.Errorf("cannot read pg_control: %w", err)
	}
	c, err := parseControl(out.String())
	args := []string{"-D", data.Directory}
	for name, value := range recoveryOptions(c) {
		args = append(args, "--"+name+"="+value)
	}
	return slices.Concat(args, savedDefaults, data.Options, savedSettings, []string{"--data_directory=" + data.Directory,
		"--unix_socket_directories=" + data.Scratch, "--hba_file=" + filepath.Join(data.Scratch, "pg_hba.conf")}), err
}

// checkSeparate refuses a saved directory that links to the WAL or to a tablespace of the live database.
func checkSeparate(data guard.SavedData) error {
	names := []string{"pg_wal"}
	tablespaces, err := os.ReadDir(filepath.Join(data.Directory, "pg_tblspc"))
	for _, entry := range tablespaces {
		names = append(names, filepath.Join("pg_tblspc", entry.Name()))
	}
	for _, name := range names {
		saved, savedErr := os.Stat(filepath.Join(data.Directory, name))
		live, liveErr := os.Stat(filepath.Join(data.Volume, "data", name))
		if savedErr == nil && liveErr == nil && os.SameFile(saved, live) {
			return fmt.Errorf("the saved data shares %s with the live database, which a second server would corrupt", name)
		}
	}
	return err
}

func deleteSaved(volume, directory string) error {
	return removeWithWAL(directory, filepath.Join(volume, "data"))
}
