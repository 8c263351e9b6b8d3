package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/eta"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// caughtUpBytes is how little behind counts as without lag: under load
	// there is always something on its way.
	caughtUpBytes = 1 << 20
	// catchingUpBytes is how far behind a replica is still being filled.
	catchingUpBytes = 16 << 20
)

// pollingMode prepares the queries of every observation, whose system views cost more to plan than to read.
// A replication connection, which the driver uses when clients hold all the others, accepts only simple queries.
func (s *session) pollingMode() pgx.QueryExecMode {
	if s.conn.Config().User == asSender.user {
		return pgx.QueryExecModeSimpleProtocol
	}
	return pgx.QueryExecModeCacheStatement
}

// observation adds what only this driver needs to know about a replica.
type observation struct {
	driver.Observation
	// replaysLocalWAL is true for a replica that connects to its primary once it has replayed the WAL on its volume.
	replaysLocalWAL bool
	// provisional is true if the position is the guard's last report about a running standby, which may have received more.
	provisional bool
}

// Observe asks the guard's status and then the database itself.
func (d *Driver) Observe(ctx context.Context, set driver.Dataset) driver.Observation {
	return d.observe(ctx, set).Observation
}

func (d *Driver) observe(ctx context.Context, set driver.Dataset) (o observation) {
	status, address, ok := d.hosts.Host(set.Namespace, set.Name).Status()
	if !ok {
		o.Role, o.State = driver.RoleNone, driver.StateUnknown
		o.Message = "tripod-guard in the database pod is not connected to the agent. Check that the pod is running and can reach the agent"
		return o
	}
	o.Observation = fromStatus(status)
	o.SupportsQuorum = status.GetSupportsQuorum()
	defer d.explain(set, status, &o.Observation)
	d.record(set.Key(), func(r *record) {
		if r.account != "" && (o.Role == driver.RoleReplica || o.State == driver.StateCopying) {
			o.Message = r.account
		}
		if r.diverged != nil && status.GetMode() == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
			o.State, o.Message = driver.StateDiverged, r.diverged.Error()
		}
	})
	if status.GetMode() == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		d.sessions.drop(set.Key())
		if standby := status.GetUnqueryableStandby(); standby.GetServingWal() {
			d.observeUnqueryable(set, standby, &o)
		}
		return o
	}
	if strings.HasPrefix(status.GetBusy(), "Start") {
		o.State, o.Message = driver.StateStopped, "the database is starting"
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, observationTimeout)
	defer cancel()
	err := d.withSession(ctx, set, address, func(s *session) error {
		if err := s.observe(ctx, status, &o); err != nil {
			return err
		}
		d.observeInspection(ctx, s.conn, set)
		return nil
	})
	if err != nil && unqueryable(status) {
		d.observeUnqueryable(set, status.GetUnqueryableStandby(), &o)
	} else if err != nil {
		o.State, o.Message = driver.StateUnknown, err.Error()
	}
	return o
}

func fromStatus(s *agentv1.GuardStatus) driver.Observation {
	o := driver.Observation{
		Role: driver.RoleNone, State: driver.StateStopped, Epoch: s.GetEpoch(), Message: s.GetLastStop(),
		GuardKnown: true, Guarded: s.GetInit() && s.GetEnforcing(),
		HeldEpoch: s.GetHeldEpoch(), HeldSyncSet: s.GetWaitsFor(), Copy: volume(s),
		Answers: answered(s),
	}
	if lsn, err := wal.ParseLSN(s.GetPosition()); err == nil {
		o.Position = driver.Position{Text: s.GetPosition(), Bytes: int64(lsn), Timeline: s.GetTimeline()}
	}
	switch s.GetMode() {
	case agentv1.DatabaseMode_DATABASE_MODE_PRIMARY:
		o.Role, o.State, o.Epoch, o.Message = driver.RolePrimary, driver.StateRunning, s.GetHeldEpoch(), ""
		conjunction := ", "
		if len(s.GetQuorum()) > 0 {
			conjunction = " or "
		}
		if o.ClientsAwait = s.GetClientsAwait(); len(o.ClientsAwait) > 0 {
			o.Message = fmt.Sprintf("client connections are refused until standby %s has received the WAL written before the restart",
				strings.Join(o.ClientsAwait, conjunction))
		}
	case agentv1.DatabaseMode_DATABASE_MODE_REPLICA:
		o.Role, o.State, o.Message = driver.RoleReplica, driver.StateDetached, ""
	default:
		switch {
		case s.GetBusy() == "Copy" || s.GetBusy() == "Rewind":
			o.State, o.Message = driver.StateCopying, s.GetBusy()
		case s.GetFenced():
			o.State = driver.StateFenced
		case s.GetClosed():
			o.State = driver.StateClosed
		case !s.GetFormed():
			o.Message = "the replica's volume is empty and holds no database yet"
		}
	}
	return o
}

// volume is what a guard's volume holds. Of a copy that is stopped and neither torn
// nor being made it is not known whether it can be started.
func volume(s *agentv1.GuardStatus) driver.CopyState {
	switch {
	case s.GetBusy() == "Copy" || s.GetBusy() == "Rewind" || s.GetTorn():
		return driver.CopyPartial
	case !s.GetFormed():
		return driver.CopyEmpty
	case s.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_STOPPED:
		return driver.CopyWhole
	}
	return ""
}

func (s *session) observe(ctx context.Context, status *agentv1.GuardStatus, o *observation) error {
	var recovery bool
	if err := s.conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&recovery); err != nil {
		return err
	}
	if recovery {
		o.Role = driver.RoleReplica
		return s.observeReplica(ctx, o)
	}
	o.Role, o.State = driver.RolePrimary, driver.StateRunning
	return s.observePrimary(ctx, status, &o.Observation)
}

func (s *session) observePrimary(ctx context.Context, status *agentv1.GuardStatus, o *driver.Observation) error {
	var position, names string
	if err := s.conn.QueryRow(ctx, "SELECT pg_current_wal_flush_lsn()::text, current_setting('synchronous_standby_names')").
		Scan(&position, &names); err != nil {
		return err
	}
	timeline, err := writtenTimeline(ctx, s.conn)
	if err != nil {
		return err
	}
	if err := setPosition(o, position, timeline); err != nil {
		return err
	}
	if o.CommitsHang, err = s.commitsHang(ctx, position); err != nil {
		return err
	}
	s.noteAnswers(ctx, o.HeldEpoch, o.Answers)
	effective := parseStandbys(names)
	for _, standby := range status.GetWaitsFor() {
		if slices.Contains(effective, standby) {
			o.Acknowledges = append(o.Acknowledges, standby)
		}
	}
	standbys, err := s.standbys(ctx)
	if err != nil {
		return err
	}
	s.observeSends(o, standbys)
	o.Checks = foreignStandbyCheck(standbys)
	standbys = slices.DeleteFunc(standbys, standby.isForeign)
	for _, standby := range standbys {
		if standby.streaming && !strings.HasPrefix(standby.name, wal.CopyPrefix) {
			o.Streaming = append(o.Streaming, standby.name)
			if standby.holds(wal.LSN(o.Position.Bytes) - min(wal.LSN(o.Position.Bytes), caughtUpBytes)) {
				o.CaughtUp = append(o.CaughtUp, standby.name)
			}
		}
	}
	s.observeQuorum(o, status, names, standbys, time.Now())
	return nil
}

// commitsHang reports whether sessions wait for a lock on the WAL while nothing has been flushed since the previous call.
// A wait for a standby or for a table is another kind of wait event.
func (s *session) commitsHang(ctx context.Context, flushed string) (hang bool, err error) {
	if s.flushed != flushed {
		s.flushed = flushed
		return false, nil
	}
	err = s.conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_get_activity(NULL)
		WHERE wait_event_type = 'LWLock' AND wait_event IN ('WALWrite', 'WALInsert', 'WALBufMapping'))`, s.pollingMode()).Scan(&hang)
	return hang, err
}

// observeSends estimates what an orderly stop would wait for: every receiver of the log.
func (s *session) observeSends(o *driver.Observation, standbys []standby) {
	before := s.sends
	s.sends, o.Send = map[string]*eta.Estimator{}, map[string]time.Duration{}
	for _, one := range standbys {
		// A base copy or an archiver confirms the log only now and then.
		done := one.flushed
		if !one.replays {
			done = one.sent
		}
		if done > 0 {
			s.sends[one.name] = cmp.Or(before[one.name], &eta.Estimator{})
			o.Send[one.name] = s.sends[one.name].Left(eta.Sample{At: time.Now(), Done: int64(done), Goal: o.Position.Bytes}, assumedLine)
		}
	}
}

type standby struct {
	name      string
	streaming bool
	replays   bool
	// foreignUser is the role of a receiver that is not Tripod's, but whose name makes PostgreSQL accept its confirmations.
	foreignUser string
	sent        wal.LSN
	flushed     wal.LSN
}

// holds is true when the standby surely has this primary's log up to marker, a
// position on the timeline that the primary writes now. What it says that it has
// flushed is not enough: one that is ahead on an older timeline says so for a
// moment, and PostgreSQL believes it, until its stream is refused where that
// timeline ended. Nothing past that end is ever sent on the older one.
func (s standby) holds(marker wal.LSN) bool { return s.sent >= marker && s.flushed >= marker }

func (s standby) isForeign() bool { return s.foreignUser != "" }

func (s *session) standbys(ctx context.Context) ([]standby, error) {
	rows, err := s.conn.Query(ctx,
		`SELECT application_name, state = 'streaming', replay_lsn IS NOT NULL, coalesce(sent_lsn, '0/0')::text, coalesce(flush_lsn, '0/0')::text,
			CASE WHEN sync_priority > 0 AND usename <> '`+replicationUser+`' THEN usename::text ELSE '' END
		FROM pg_stat_replication WHERE application_name <> 'pg_basebackup' AND state <> 'backup' AND usename IS DISTINCT FROM 'tripod_move' ORDER BY 1`,
		s.pollingMode())
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (standby, error) {
		var one standby
		var sent, flushed string
		if err := row.Scan(&one.name, &one.streaming, &one.replays, &sent, &flushed, &one.foreignUser); err != nil {
			return one, err
		}
		var err, err2 error
		one.sent, err = wal.ParseLSN(sent)
		one.flushed, err2 = wal.ParseLSN(flushed)
		return one, errors.Join(err, err2)
	})
}

func setPosition(o *driver.Observation, position string, timeline int64) error {
	lsn, err := wal.ParseLSN(position)
	if err != nil {
		return fmt.Errorf("cannot read the WAL position: %w", err)
	}
	o.Position = driver.Position{Text: position, Bytes: int64(lsn), Timeline: timeline}
	return nil
}
