package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Users of the database beside the application's own.
const (
	// MonitorUser observes and probes; it owns the schema tripod and no more.
	MonitorUser = "tripod_monitor"
	// ReplicationUser receives the log and reads the files a rewind needs.
	ReplicationUser = "tripod_replication"
	// undecided is waited for by a copy that is not a primary, so that a
	// promotion acknowledges nothing before its sync set is in force.
	undecided = "tripod-undecided"
)

func (p *configFiles) configuration() string { return p.volume.Path("tripod", "postgresql.conf") }
func (p *configFiles) clients() string       { return p.volume.Path("tripod", "pg_hba.conf") }
func (p *volumeFiles) passfile() string      { return p.volume.Path("tripod", "passfile") }

// chosenRules has the rules for clients, whether or not the gate is open.
func (p *configFiles) chosenRules() string { return p.volume.Path("tripod", "clients.conf") }

// ownSettings are those of parameters.Owned in which the guard does not leave PostgreSQL's default.
func (p *configFiles) ownSettings(s *agentv1.DatabaseSettings, replica bool) (map[string]string, error) {
	own := map[string]string{
		"data_directory": p.data(), "hba_file": p.clients(), "ident_file": p.volume.Path("tripod", "pg_ident.conf"),
		"listen_addresses": "*", "port": strconv.Itoa(p.cfg.Port), "unix_socket_directories": p.volume.Path("run"),
		"ssl": "on", "ssl_cert_file": p.served(), "ssl_key_file": p.served(),
		"fsync": "on", "full_page_writes": "on", "wal_log_hints": "on", "recovery_init_sync_method": string(datadir.KernelSyncMethod()),
		"cluster_name": s.GetCluster(), "hot_standby": "on", "recovery_target_timeline": "latest",
		"synchronous_commit": "on", "synchronous_standby_names": synchronous(s),
		"log_destination": "stderr", "logging_collector": "off", "log_line_prefix": "%m [%p] %a ",
		// By this the agent tells a guard that passes settings on from an older one.
		"tripod_guard.takes": "every setting",
	}
	maps.Copy(own, slotSettings(s, replica))
	if !replica {
		// Begun anew by itself it would show what waited for a standby: see gate.go.
		own["restart_after_crash"] = "off"
		return own, nil
	}
	own["synchronous_standby_names"] = synchronous(&agentv1.DatabaseSettings{WaitFor: []string{undecided}})
	if s.GetPrimaryAddress() == "" {
		return own, nil
	}
	var err error
	own["primary_conninfo"], err = p.conninfo(s.GetPrimaryAddress(), "application_name="+s.GetCluster())
	return own, err
}

// writeConfiguration puts every file in place that a start or a reload reads.
func (p *configFiles) writeConfiguration(s *agentv1.DatabaseSettings, replica bool) error {
	if err := errors.Join(p.certificates.Install(), p.ensureInspectionFile()); err != nil {
		return err
	}
	if err := p.writeServerConfig(s, replica); err != nil {
		return err
	}
	options := s.GetOptions()
	p.follows.Store(new(s.GetPrimaryAddress()))
	p.gate.choose(options[parameters.Rules])
	for path, content := range map[string]string{
		p.clients():                              p.gate.rules(),
		p.chosenRules():                          options[parameters.Rules],
		p.volume.Path("tripod", "pg_ident.conf"): options[parameters.UserMaps],
	} {
		if err := p.writeIfChanged(path, content); err != nil {
			return err
		}
	}
	return p.ownFolder(p.volume.Path("run"))
}

// writeIfChanged avoids a write if it can, because each write waits for the disk, and a promotion waits for the writes.
func (p *configFiles) writeIfChanged(path, content string) error {
	if was, err := nofollow.ReadFile(path); err == nil && string(was) == content {
		return nil
	}
	return p.writeOwned(path, []byte(content), 0o600)
}

// awaited are the standbys whose acknowledgement counts.
func awaited(s *agentv1.DatabaseSettings) []string {
	return slices.Concat(s.GetWaitFor(), s.GetAlternates())
}

// synchronous waits for all of the standbys, whatever their order, or for any one of a quorum.
func synchronous(s *agentv1.DatabaseSettings) string {
	standbys := awaited(s)
	if len(standbys) == 0 {
		return ""
	}
	quoted := make([]string, len(standbys))
	for i, s := range standbys {
		quoted[i] = sqlquote.PostgresIdentifier(s)
	}
	if len(s.GetAlternates()) > 0 {
		return fmt.Sprintf("ANY 1 (%s)", strings.Join(quoted, ", "))
	}
	return fmt.Sprintf("FIRST %d (%s)", len(standbys), strings.Join(quoted, ", "))
}

// conninfo reaches the database at address as the replication user.
func (p *configFiles) conninfo(address string, more ...string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("the primary's address %q is not HOST:PORT: %w", address, err)
	}
	server, verification := hostOptions(host, p.certificates.Trust())
	return strings.Join(append([]string{server, "port=" + port, "user=" + ReplicationUser, "dbname=postgres",
		"passfile=" + p.passfile(), verification, "connect_timeout=2", "keepalives_idle=2", "keepalives_interval=1",
		"keepalives_count=3", "tcp_user_timeout=4000"}, more...), " "), nil
}

func escapePass(s string) string { return strings.NewReplacer(`\`, `\\`, `:`, `\:`).Replace(s) }

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }

func (p *volumeFiles) secret(name string) (string, error) {
	b, err := os.ReadFile(filepath.Join(p.cfg.Secrets, name))
	if err != nil {
		return "", fmt.Errorf("the credentials Secret must contain the key %q: %w", name, err)
	}
	s := strings.TrimRight(string(b), "\r\n")
	if s == "" || strings.ContainsAny(s, "\r\n") {
		return "", fmt.Errorf("the value of key %q in the credentials Secret must be one line that is not empty", name)
	}
	return s, nil
}

func (p *volumeFiles) setStandbySignal(on bool) error {
	path := p.data("standby.signal")
	if on {
		return p.writeOwned(path, nil, 0o600)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// writeOwned durably puts a file in place. PostgreSQL never sees it with another owner.
func (p *volumeFiles) writeOwned(path string, b []byte, mode os.FileMode) error {
	return durable.WritePrepared(path, b, mode, p.own)
}

// requestPromotion creates the file for which a standby looks. It is not synced, because a guard that restarts promotes again.
func (p *volumeFiles) requestPromotion() error {
	fresh := p.data("promote.tripod")
	if err := errors.Join(os.RemoveAll(fresh), nofollow.WriteFile(fresh, nil, 0o600), p.own(fresh)); err != nil {
		return err
	}
	return os.Rename(fresh, p.data("promote"))
}

func (p *volumeFiles) own(path string) error {
	if p.cfg.User == nil {
		return nil
	}
	return os.Lchown(path, int(p.cfg.User.Uid), int(p.cfg.User.Gid))
}

func (p *volumeFiles) ownFolder(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	return p.own(path)
}
