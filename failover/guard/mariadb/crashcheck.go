package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// recloneLockName is a named lock on the primary. After a primary's crash, all replicas may differ from it
	// in the same way. They are re-cloned one at a time, so that a failover target remains.
	recloneLockName = "tripod.crash-reclone"
	// crashPollTimeout bounds the queries that find out whether a comparison is due.
	crashPollTimeout = 2 * time.Second
	// minRetryPause is the shortest pause after a round that failed. A longer round gets a pause of its own length.
	minRetryPause = time.Second
)

// crashChecker compares a running replica with its primary whenever their tables tripod.crashes differ.
type crashChecker struct {
	*place
	replica *server.Client
	// address is the primary's.
	address string

	primary *server.Client
	login   server.Login
	// current is nil while no comparison is outstanding.
	current *comparison
	// differs is true once a difference was reported. The driver then re-clones the replica.
	differs bool
	retryAt time.Time
}

// run returns when ctx ends, and leaves the SQL thread running.
func (c *crashChecker) run(ctx context.Context) {
	defer c.disconnect()
	c.publishCrashCheck(nil)
	_ = retry.Poll(ctx, mysqlfamily.PollInterval, func() (bool, error) { // until ctx ends
		if began := time.Now(); began.After(c.retryAt) {
			if err := c.step(ctx); err != nil && ctx.Err() == nil {
				c.retryAt = time.Now().Add(max(minRetryPause, time.Since(began)))
				c.disconnect()
				c.publishError(err)
			}
		}
		return c.differs, nil
	})
}

func (c *crashChecker) disconnect() {
	if c.primary != nil {
		c.primary.Close()
		c.primary = nil
	}
}

func (c *crashChecker) publishError(err error) {
	if c.crashCheck.Load() != nil {
		c.publishCrashCheck(&agentv1.CrashCheck{Error: strings.ToValidUTF8(err.Error(), "?"), ReplayStopped: errors.Is(err, errApplierStopped)})
	}
}

// step runs one round of the comparison, if one is outstanding, and acts on the result.
func (c *crashChecker) step(ctx context.Context) error {
	own, theirs, err := c.poll(ctx)
	if err != nil {
		return err
	}
	if slices.Equal(own, theirs) {
		if c.current = nil; c.crashCheck.Load() == nil {
			return nil
		}
		return c.clearCrashFiles()
	}
	if c.current == nil || !slices.Equal(c.current.primaryCrashes, theirs) {
		c.current = &comparison{replicaCrashes: own, primaryCrashes: theirs, results: results{}}
		c.publishCrashCheck(&agentv1.CrashCheck{})
	}
	if c.crashCheck.Load().GetReplayStopped() { // the driver would restart a replica that this round pauses
		c.publishCrashCheck(&agentv1.CrashCheck{})
	}
	if len(c.current.results.differences()) == 0 {
		err = c.current.runRound(ctx, c.place, c.login)
	}
	if differences := c.current.results.differences(); len(differences) > 0 {
		return c.reportDifferences(ctx, differences)
	}
	if err != nil || !c.current.passed() {
		return err
	}
	slog.Info("the replica matches the primary after a crash", "primary", c.address)
	if err := c.copyCrashes(ctx, without(own, theirs), without(theirs, own)); err != nil {
		return err
	}
	return c.clearCrashFiles()
}

// poll returns the IDs of the crashes that the replica and the primary have recorded.
func (c *crashChecker) poll(ctx context.Context) (own, theirs []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, crashPollTimeout)
	defer cancel()
	if c.primary == nil {
		c.login = c.SourceLogin(c.address, server.ReplicationUser, "")
		if c.primary, c.login.Password, err = c.ConnectToSource(ctx, c.address); err != nil {
			return nil, nil, err
		}
	}
	// A primary records its crash before it becomes writable.
	if writable, err := c.primary.Writable(ctx); err != nil || !writable {
		return nil, nil, errors.Join(fmt.Errorf("the database at %s is not running as the primary", c.address), err)
	}
	if theirs, err = crashIDs(ctx, c.primary); err != nil {
		return nil, nil, err
	}
	own, err = crashIDs(ctx, c.replica)
	return own, theirs, err
}

// without returns the IDs that are not among others.
func without(ids, others []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(others, id) })
}

// copyCrashes makes the replica's tripod.crashes equal to the primary's. An interruption only repeats the comparison.
func (c *crashChecker) copyCrashes(ctx context.Context, surplus, missing []string) error {
	crashes, err := readCrashes(ctx, c.primary, missing)
	if err != nil {
		return err
	}
	err = c.replica.Exec(ctx, createCrashTable)
	for _, row := range crashes {
		err = errors.Join(err, c.replica.Exec(ctx, "REPLACE INTO tripod.crashes VALUES (?, ?, ?)", row.id, row.recoveredAt, row.emptyTables))
	}
	for _, id := range surplus {
		err = errors.Join(err, c.replica.Exec(ctx, "DELETE FROM tripod.crashes WHERE id = ?", id))
	}
	return err
}

// reportDifferences has the replica re-cloned. A replica that has not crashed itself holds exactly what the
// binlog says, so it stays a failover target until its clone begins.
func (c *crashChecker) reportDifferences(ctx context.Context, differences []string) error {
	const shown, logged = 3, 100
	names := strings.Join(differences[:min(shown, len(differences))], ", ")
	if len(differences) > shown {
		names += fmt.Sprintf(" and %d more", len(differences)-shown)
	}
	reason := "a crash has left the replica different from the primary in " + strings.ToValidUTF8(names, "?")
	var err error
	if c.crashCheck.Load().GetCrashed() {
		err = c.blockPromotion(reason)
	} else if err = c.takeRecloneLock(ctx); err != nil {
		err = fmt.Errorf("%s, but its re-clone cannot begin yet: %w", reason, err)
	}
	if err != nil {
		return err
	}
	if err := durable.WriteFile(c.Data(mysqlfamily.ApplyFailureFile), []byte(reason), 0o600); err != nil {
		return err
	}
	slog.Warn("the replica must be re-cloned, because it differs from the primary after a crash", "objects", differences[:min(logged, len(differences))])
	c.publishCrashCheck(&agentv1.CrashCheck{Difference: reason})
	c.differs = true
	return nil
}

// takeRecloneLock holds recloneLockName until the replica starts again, which it does after the clone.
func (c *crashChecker) takeRecloneLock(ctx context.Context) error {
	c.releaseRecloneLock()
	session := server.Open(c.login)
	row, err := session.Row(ctx, "SELECT GET_LOCK(?, 0) AS taken", recloneLockName)
	if err == nil && row.Int("taken") != 1 {
		err = errors.New("another replica is being re-cloned first")
	}
	if err != nil {
		session.Close()
		return err
	}
	c.recloneLock.Store(session)
	return nil
}

func (p *place) releaseRecloneLock() {
	if session := p.recloneLock.Swap(nil); session != nil {
		session.Close()
	}
}
