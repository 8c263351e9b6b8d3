package mysql

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/mysql/internal/ackproxy"
	"tripod.dev/tripod/internal/mysql/server"
)

// link is a replica's connection to its source. It implements mysqlfamily.Replica.
type link struct {
	replica
	place    place
	settings *mysqlfamily.ManagedSettings
	// proxy and relayLog are set while the replica acknowledges transactions.
	proxy    *ackproxy.Proxy
	relayLog *ackproxy.RelayLog
}

// Connect changes the account, the acknowledgements and the flushing of the relay log together. It
// applies the old relay log first, because that log may hold acknowledged transactions or may not be flushed.
func (l *link) Connect(ctx context.Context, primary *server.Client, login server.Login) (err error) {
	if _, err := l.checkedState(ctx, primary); err != nil {
		return err
	}
	if err := l.detach(ctx); err != nil {
		return err
	}
	if l.closeProxy(); login.User != server.ReplicationUser {
		l.relayLog = l.place.newRelayLog()
		if l.proxy, err = ackproxy.Start(login.Address, l.relayLog.Flush); err != nil {
			return err
		}
		login.Address = l.proxy.Address()
	}
	host, port, err := splitAddress(login.Address)
	if err != nil {
		return err
	}
	// A canceled statement continues in the server, and could take effect after a promotion.
	ctx = context.WithoutCancel(ctx)
	// With a CA, MySQL verifies the source's chain. It cannot verify the name, because it may connect through the proxy.
	err = l.db.Exec(ctx, `CHANGE REPLICATION SOURCE TO SOURCE_HOST = ?, SOURCE_PORT = ?, SOURCE_USER = ?, SOURCE_PASSWORD = ?, SOURCE_SSL = 1, SOURCE_SSL_CA = ?,
		SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 1000000000, SOURCE_HEARTBEAT_PERIOD = 1`,
		host, port, login.User, login.Password, login.Trust.File)
	if err != nil {
		return err
	}
	if err := l.settings.SetAcknowledging(ctx, "rpl_semi_sync_replica_enabled", l.proxy != nil); err != nil {
		return err
	}
	return l.db.All(ctx, "SET GLOBAL sync_relay_log = 0", "START REPLICA")
}

// OnDisk flushes the relay log of a standby, because the primary's guard treats a report as an acknowledgement.
func (l *link) OnDisk(ctx context.Context, primary *server.Client) (transactions int64, receiving bool, err error) {
	state, err := l.checkedState(ctx, primary)
	if state.Threads.Denied {
		err = fmt.Errorf("%w: %s", mysqlfamily.ErrDenied, state.Threads.Error)
	}
	if err == nil && state.Threads.Receives {
		err = l.checkPurgedGTIDs(ctx, primary, state)
	}
	held := state.OnDisk()
	if err == nil && l.proxy != nil && !held.Contains(state.Retrieved) {
		held, err = held.Union(state.Retrieved), l.relayLog.Flush()
	}
	return held.Count(), state.Threads.Receives, err
}

func (l *link) closeProxy() {
	if l.proxy != nil {
		l.proxy.Close()
		l.proxy = nil
	}
}

func (p place) newRelayLog() *ackproxy.RelayLog { return &ackproxy.RelayLog{List: p.listRelayLog} }

// listRelayLog prefers MySQL's index, because the directory may hold thousands of binlog files.
// The index is missing for a moment when MySQL replaces it.
func (p place) listRelayLog() (paths []string, err error) {
	index, err := nofollow.ReadFile(p.Data(relayLogs + ".index"))
	if err != nil || len(index) == 0 {
		return p.Series(relayLogs)
	}
	for line := range strings.Lines(string(index)) {
		paths = append(paths, p.Data(filepath.Base(strings.TrimSpace(line))))
	}
	return paths, nil
}
