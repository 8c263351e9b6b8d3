package cell

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	// pauseLockTimeout is how long a pause waits for the commits in progress. New commits already wait meanwhile.
	pauseLockTimeout = 100 * time.Millisecond
	// pauseLimit leaves the server 20 ms to end the session within cellcommand.MaxPause.
	pauseLimit = cellcommand.MaxPause - 20*time.Millisecond
	// preparedTimeout is how long a prepared session waits for its pause.
	preparedTimeout = 10 * time.Second
)

// pauseSQL makes the server itself end the pause, so that a stalled guard or hub cannot prolong it. The commit module
// makes every commit wait for this lock (module/source/pause.c).
var pauseSQL = fmt.Sprintf(`BEGIN; SET LOCAL lock_timeout = %d; LOCK TABLE pg_shseclabel IN EXCLUSIVE MODE;
	SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::bigint,
		set_config('idle_in_transaction_session_timeout', greatest(1, %d - %s / 1000)::text, true)`,
	pauseLockTimeout.Milliseconds(), pauseLimit.Milliseconds(), pausedMicroseconds)

const (
	pausedMicroseconds = "(extract(epoch FROM clock_timestamp() - now()) * 1e6)::bigint"
	resumeSQL          = "SELECT " + pausedMicroseconds + "; ROLLBACK"
)

// pauser pauses all commits of the server for a restore point. It has its own session, so no other command delays it.
type pauser struct {
	cfg Config

	mu sync.Mutex
	db conn
	// point is the restore point for which the session was opened.
	point  string
	paused bool
}

func (p *pauser) do(ctx context.Context, request cellcommand.Request) (response cellcommand.Response, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var micros int64
	switch {
	case request.Step == cellcommand.PreparePause:
		err = p.prepare(ctx, request.PointName)
	case p.point == "" || request.PointName != p.point:
		return response, errors.New("the restore point was not prepared in this database")
	case request.Step == cellcommand.Pause && !p.paused:
		micros, err = p.number(ctx, pauseSQL)
		p.paused, response.PausedAt = true, time.UnixMicro(micros).UTC()
		if isBusy(err) {
			err = fmt.Errorf("a commit was still waiting for a standby or for the disk after %v", pauseLockTimeout)
		}
	case request.Step == cellcommand.Resume && p.paused:
		// The session has held the lock all the time if it can still answer.
		if micros, err = p.number(ctx, resumeSQL); err != nil {
			err = fmt.Errorf("commits resumed before all cells had paused (%w)", err)
		}
		response.PausedFor = time.Duration(micros) * time.Microsecond
	default:
		err = errors.New("the steps of the restore point arrived out of order")
	}
	if err != nil || request.Step == cellcommand.Resume {
		p.reset()
	}
	response.Outcome, response.Protocol = cellcommand.Done, cellcommand.Protocol
	return response, err
}

func (p *pauser) prepare(ctx context.Context, point string) (err error) {
	p.reset()
	if p.db, err = p.cfg.connect(ctx, superuser, "postgres"); err != nil {
		return err
	}
	p.point = point
	loaded, err := p.number(ctx, fmt.Sprintf("SET idle_session_timeout = %d; SELECT count(*) FROM pg_settings WHERE name = 'tripod.exempt_role'",
		preparedTimeout.Milliseconds()))
	if err == nil && loaded == 0 {
		return errors.New("PostgreSQL runs without tripod-guard's commit module, which restore points require. See the guard's log")
	}
	return err
}

// number sends several statements in one round trip, and returns the first value that one of them selects.
func (p *pauser) number(ctx context.Context, statements string) (n int64, _ error) {
	results, err := p.db.PgConn().Exec(ctx, statements).ReadAll()
	for _, r := range results {
		if err == nil && len(r.Rows) > 0 {
			_, err = fmt.Sscan(string(r.Rows[0][0]), &n)
			break
		}
	}
	return n, err
}

func (p *pauser) reset() {
	p.db.close()
	p.db, p.point, p.paused = conn{}, "", false
}

func (p *pauser) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reset()
}
