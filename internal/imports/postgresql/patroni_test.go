package postgresql

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/test/freeport"
)

const patroniConfig = `
scope: source
name: first
restapi: {listen: "127.0.0.1:%[1]d"}
etcd3: {hosts: "127.0.0.1:%[2]d"}
watchdog: {mode: "off"}
bootstrap: {dcs: {loop_wait: 1, postgresql: {parameters: {wal_level: logical}}}}
postgresql:
  listen: %[3]q
  connect_address: %[3]q
  data_dir: %[4]s/data
  bin_dir: %[5]s
  pgpass: %[4]s/patroni.pgpass
  use_unix_socket: true
  authentication: {superuser: {username: postgres}, replication: {username: postgres}}
  parameters: {unix_socket_directories: %[4]s, ssl: "on", ssl_cert_file: tls.pem, ssl_key_file: tls.pem}
`

// startPatroni hands the source to a real Patroni, and returns the path of its configuration.
func (r *rig) startPatroni() (config string) {
	ports, err := freeport.Find(3)
	r.must(err)
	config = r.source.Path("patroni.yml")
	r.must(os.WriteFile(config,
		fmt.Appendf(nil, patroniConfig, ports[0], ports[1], r.source.Address(), r.source.Path(""), filepath.Dir(celltest.Binary("postgres"))), 0o644))
	r.source.Stop()
	clients, peers := fmt.Sprint("http://127.0.0.1:", ports[1]), fmt.Sprint("http://127.0.0.1:", ports[2])
	r.startAsOwner("etcd", "--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers,
		"--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	r.startAsOwner("patroni", config)
	r.eventually("Patroni runs the primary", func() bool {
		return exec.Command(celltest.Binary("psql"), r.source.DSN(), "-c", "SELECT pg_current_wal_lsn()").Run() == nil
	})
	return config
}

// startAsOwner runs a process as the owner of the source's files until the test ends.
func (r *rig) startAsOwner(name string, args ...string) {
	data, err := os.Stat(r.source.Path("data"))
	r.must(err)
	owner, log, process := data.Sys().(*syscall.Stat_t), &strings.Builder{}, exec.Command(name, args...)
	process.Dir, process.Stderr, process.Env = r.source.Path(""), log, []string{"PATH=" + os.Getenv("PATH")}
	process.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid, NoSetGroups: true}, Pdeathsig: syscall.SIGTERM}
	r.must(process.Start())
	r.t.Cleanup(func() {
		process.Process.Signal(syscall.SIGTERM)
		if process.Wait(); r.t.Failed() {
			r.t.Logf("end of the log of %s:\n%s", name, log.String()[max(0, log.Len()-3000):])
		}
	})
}

func (r *rig) eventually(what string, met func() bool) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	r.must(workflow.Poll(ctx, 100*time.Millisecond, what, func() (bool, error) { return met(), nil }))
}

func TestImportFromPatroni(t *testing.T) {
	if _, err := exec.LookPath("patroni"); err != nil {
		t.Skip("`make test-import` runs it with Patroni")
	}
	r := thoroughRig(t)
	config := r.startPatroni()
	patronictl := func(args ...string) {
		if out, err := exec.Command("patronictl", append([]string{"-c", config}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("patronictl %v: %v: %s", args, err, out)
		}
	}
	r.eventually("Patroni has stored its configuration", func() bool {
		out, _ := exec.Command("patronictl", "-c", config, "show-config").Output()
		return strings.Contains(string(out), "loop_wait")
	})
	patronictl("edit-config", "--force", "--quiet", "--set", "ignore_slots=[{type: logical, plugin: pgoutput}]") // as in docs/import.md
	r.loadSchema()
	check := r.write()
	r.must(r.start())

	t.Log("after a restart, Patroni drops every inactive slot that it neither knows nor ignores")
	r.target.Stop()
	r.admin(r.source, "SELECT pg_create_physical_replication_slot('unknown')")
	patronictl("restart", "--force", "source")
	r.eventually("Patroni has dropped the unknown slot", func() bool {
		return r.admin(r.source, "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'unknown'") == ""
	})
	r.target.Run(celltest.GuardConfig)
	r.must(r.start())
	r.must(r.cutover())
	check()
}
