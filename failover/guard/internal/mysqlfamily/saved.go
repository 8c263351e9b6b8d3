package mysqlfamily

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"tripod.dev/tripod/failover/guard"
)

// OpenSaved implements guard.Kind.OpenSaved with a product's server, SQL shell and server arguments.
// The server checks no passwords, because they may have changed since. The socket's directory restricts access instead.
func OpenSaved(at guard.Place, data guard.SavedData, server, shell string, productArgs ...string) (guard.SavedServer, error) {
	fixed, err := FixedArgumentsOf(data.Volume)
	socket := "--socket=" + filepath.Join(data.Scratch, "saved.sock")
	args := slices.Concat([]string{"--no-defaults", "--innodb-buffer-pool-size=32M"}, fixed, data.Options, productArgs, []string{
		"--skip-networking", "--skip-grant-tables", "--read-only", "--event-scheduler=OFF", "--binlog-expire-logs-seconds=0", "--relay-log-purge=OFF",
		"--basedir=" + at.Programs, "--datadir=" + data.Directory, "--tmpdir=" + data.Scratch, "--pid-file=" + filepath.Join(data.Scratch, "saved.pid"), socket,
	})
	return guard.SavedServer{
		Process: data.Command(filepath.Join(at.Programs, server), args...), StopSignal: syscall.SIGTERM, PingArgs: []string{"--execute=DO 1"},
		Client: func(name string, args ...string) *exec.Cmd {
			if name = cmp.Or(name, shell); Exists(filepath.Join(at.Programs, "bin", name)) {
				name = filepath.Join(at.Programs, "bin", name)
			}
			// An option file or MYSQL_HOST could redirect the client to the live database.
			return exec.Command(name, append([]string{"--no-defaults", "--protocol=socket", "--host=localhost", "--user=root", socket}, args...)...)
		},
	}, err
}
