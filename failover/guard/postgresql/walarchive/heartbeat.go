package walarchive

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/retry"
)

const (
	// heartbeatPrefix marks the archiver's own commits in the WAL.
	heartbeatPrefix = "tripod.archiver"
	// confirmTimeout is how long a heartbeat waits for the synchronous standbys.
	confirmTimeout = 5 * time.Second
	maxUnconfirmed = 1000
)

// standbyCount matches the start of synchronous_standby_names, as the guard writes it.
var standbyCount = regexp.MustCompile(`^(?:FIRST|ANY) (\d+) `)

// heartbeat is a commit that changes no table. The WAL below end has every commit up to through, and a later one.
type heartbeat struct {
	stanza  string
	through time.Time
	end     wal.LSN
}

// heartbeats are those that the synchronous standbys have not confirmed yet, oldest first.
type heartbeats []heartbeat

// next commits a heartbeat, and returns the newest one that the synchronous standbys have. This keeps WAL out of the
// archive that a failover without data loss could discard. If the standbys lag, the archive lags with them.
func (h *heartbeats) next(ctx context.Context, db *database) (heartbeat, error) {
	newest := heartbeat{stanza: db.current().Stanza}
	var micros int64
	if err := db.scan(ctx, "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint - 1, pg_logical_emit_message(true, '"+heartbeatPrefix+"', '');"+
		asMonitor, &micros); err != nil {
		return newest, fmt.Errorf("cannot commit the archiver's heartbeat: %w", err)
	}
	newest.through = time.UnixMicro(micros).UTC()
	if err := db.scan(ctx, "SELECT pg_current_wal_flush_lsn()", &newest.end); err != nil {
		return newest, err
	}
	confirmed, err := db.awaitStandbys(ctx, newest.end)
	if err != nil {
		return newest, err
	}
	var chosen heartbeat
	var unconfirmed heartbeats
	for _, beat := range append(*h, newest) {
		if beat.stanza == newest.stanza && beat.end <= confirmed {
			chosen = beat
		} else if beat.stanza == newest.stanza && len(unconfirmed) < maxUnconfirmed {
			unconfirmed = append(unconfirmed, beat)
		}
	}
	if *h = unconfirmed; chosen.end == 0 {
		return chosen, fmt.Errorf("the WAL up to %v is not archived, because the synchronous standbys have not confirmed it. Check their replication", newest.end)
	}
	return chosen, nil
}

// awaitStandbys returns the LSN that the synchronous standbys have confirmed, once it has reached lsn or after a timeout.
func (db *database) awaitStandbys(ctx context.Context, lsn wal.LSN) (confirmed wal.LSN, _ error) {
	for started, delay := time.Now(), 2*time.Millisecond; ; delay = min(2*delay, 250*time.Millisecond) {
		var names string
		if err := db.scan(ctx, "SELECT current_setting('synchronous_standby_names')", &names); err != nil || names == "" {
			return lsn, err
		}
		needed := 1
		if match := standbyCount.FindStringSubmatch(names); match != nil {
			needed, _ = strconv.Atoi(match[1])
		}
		var reported wal.LSN
		// A standby that was ahead on an older timeline briefly reports WAL that it was never sent.
		if err := db.scan(ctx, fmt.Sprintf(`SELECT coalesce((SELECT max(least(sent_lsn, flush_lsn)) FROM pg_stat_replication
			WHERE sync_state IN ('sync', 'quorum') AND flush_lsn IS NOT NULL GROUP BY application_name ORDER BY 1 DESC OFFSET %d LIMIT 1), '0/0')`, needed-1),
			&reported); err != nil {
			return 0, err
		}
		// A standby keeps its WAL when it disconnects.
		if confirmed = max(confirmed, reported); confirmed >= lsn || time.Since(started) > confirmTimeout {
			return confirmed, nil
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return 0, err
		}
	}
}
