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

// segmentQuery hashes a WAL segment up to and including the byte at a position. The file of a newer timeline begins with a copy of
// the older timeline's WAL. The operator lets the replication user read files, because pg_rewind needs that.
const segmentQuery = `SELECT sha256(pg_read_binary_file('pg_wal/' || max(name COLLATE "C"), 0, %[2]d %% min(size) + 1, true))
	FROM pg_ls_dir('pg_wal', false, false) AS name, pg_size_bytes(current_setting('wal_segment_size')) AS size
	WHERE name ~ ('^[0-9A-F]{8}%08[1]X' || lpad(upper(to_hex(%[2]d / size)), 8, '0') || '$')`

// compareLastSegment returns why the end of a replica's WAL differs from the primary's WAL, or "". Two promotions at the same
// position write identical timeline histories, but different WAL. It finds nothing if one server has removed the segment.
func compareLastSegment(ctx context.Context, replica, primary server) (string, error) {
	var own, theirs string
	last := uint64(replica.flushed - 1)
	query := fmt.Sprintf(segmentQuery, last>>32, uint32(last))
	if err := errors.Join(replica.query(ctx, query, &own), primary.query(ctx, query, &theirs)); err != nil || own == "" || theirs == "" || own == theirs {
		return "", err
	}
	return fmt.Sprintf("the replica's WAL before %s differs from the primary's, because two servers were promoted to timeline %d",
		replica.flushed, replica.history.Current), nil
}

// hasRemoved reports whether a primary no longer has the WAL segment that contains a position.
func (s server) hasRemoved(ctx context.Context, position wal.LSN) (bool, error) {
	var removed string
	err := s.query(ctx, fmt.Sprintf(`SELECT min(substr(name, 9) COLLATE "C") > substr(pg_walfile_name('%s'), 9)
		FROM pg_ls_dir('pg_wal', false, false) AS name WHERE name ~ '^[0-9A-F]{24}$'`, position+1), &removed)
	return removed == "t", err
}
