package cloudnativepg

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/cnpg"
)

// server is what PostgreSQL reports about itself.
type server struct {
	endpoint
	systemID              string
	history               wal.History
	flushed, replayed     wal.LSN
	inRecovery, receiving bool
	// replicas are the members that stream from the server.
	replicas []string
}

// The replication user cannot read the details in pg_stat_replication, but it sees its own sessions in pg_stat_activity.
const statusQuery = `SELECT pg_is_in_recovery(), EXISTS (SELECT FROM pg_stat_wal_receiver), coalesce(pg_last_wal_replay_lsn(), '0/0'),
	(SELECT string_agg(DISTINCT application_name, ',') FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'START_REPLICATION%')`

func (e endpoint) inspect(ctx context.Context) (server, error) {
	s := server{endpoint: e}
	var inRecovery, receiving, replayed, applications, timeline, flushed, history string
	err := e.session(ctx, func(query queryFunc) error {
		if err := query(statusQuery, &inRecovery, &receiving, &replayed, &applications); err != nil {
			return err
		}
		if err := query("IDENTIFY_SYSTEM", &s.systemID, &timeline, &flushed); err != nil || timeline == "1" {
			return err
		}
		return query("TIMELINE_HISTORY "+timeline, new(string), &history)
	})
	if err != nil {
		return s, err
	}
	s.inRecovery, s.receiving = inRecovery == "t", receiving == "t"
	for application := range strings.SplitSeq(applications, ",") {
		if name, found := strings.CutSuffix(application, cnpg.ApplicationSuffix); found {
			s.replicas = append(s.replicas, name)
		}
	}
	position, err := parsePosition(timeline, flushed)
	if err != nil {
		return s, err
	}
	if s.replayed, err = wal.ParseLSN(replayed); err != nil {
		return s, err
	}
	s.flushed = wal.LSN(position.Bytes)
	s.history, err = wal.ParseHistory(history, position.Timeline)
	return s, err
}

func parsePosition(timeline, lsn string) (driver.Position, error) {
	number, timelineErr := strconv.ParseInt(timeline, 10, 64)
	offset, lsnErr := wal.ParseLSN(lsn)
	return driver.Position{Text: lsn, Bytes: int64(offset), Timeline: number}, errors.Join(timelineErr, lsnErr)
}

func (m *member) inspect(ctx context.Context) (server, error) {
	local, err := m.local(ctx)
	if err != nil {
		return server{}, err
	}
	return local.inspect(ctx)
}

// inspectWith reads the local server first, so that a replica never appears to be ahead of the peer that it streams from.
func (m *member) inspectWith(ctx context.Context, name string) (local, peer server, err error) {
	remote, err := m.peer(ctx, name)
	if err == nil {
		local, err = m.inspect(ctx)
	}
	if err == nil {
		peer, err = remote.inspect(ctx)
	}
	return local, peer, err
}

// tryWrite commits a transaction that has an ID, which only a primary can do. It needs no table and no privilege.
func (m *member) tryWrite(ctx context.Context) error {
	local, err := m.local(ctx)
	if err == nil {
		err = local.query(ctx, "SELECT txid_current()")
	}
	if err != nil {
		return fmt.Errorf("the Cluster %s (phase %q) does not accept writes: %w", m.GetName(), m.Text("status", "phase"), err)
	}
	return nil
}

// hasRemoved reports whether a primary no longer has the WAL segment that contains a position.
func (s server) hasRemoved(ctx context.Context, position wal.LSN) (bool, error) {
	var removed string
	err := s.query(ctx, fmt.Sprintf(`SELECT min(substr(name, 9) COLLATE "C") > substr(pg_walfile_name('%s'), 9)
		FROM pg_ls_dir('pg_wal', false, false) AS name WHERE name ~ '^[0-9A-F]{24}$'`, position+1), &removed)
	return removed == "t", err
}
