package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	startOver = "Run `tripodctl import abort`, and start again"
	seeLog    = "See the log of the Dataset's primary pod"
	// healthInterval is the time between two health checks while a command waits for replication.
	healthInterval = 10 * time.Second
	// failingChecks is the number of consecutive health checks with new replication errors after which a command stops waiting.
	failingChecks = 3
)

type slot struct {
	Active        bool
	Lag, Retained int64
}

// observation is the state of both servers in the phase Following.
type observation struct {
	subscription subscription
	// slots holds the source's usable replication slots.
	slots          map[string]slot
	schema         map[string]string
	sourceProblems []string
}

// Status changes nothing, and may run beside another command.
func (i Importer) Status(ctx context.Context, database string) (workflow.Status, error) {
	o, err := i.open(ctx, database, false)
	defer o.close()
	if err != nil || o.Phase == "" {
		return workflow.Status{}, cmp.Or(err, workflow.ErrNoImport)
	}
	status := workflow.Status{Database: database, Source: o.Source["host"], Slot: o.Name, Phase: o.Phase, PauseSeconds: o.Pause.Seconds()}
	if o.Phase != workflow.Following {
		if o.Phase != workflow.Completed {
			status.Problems = []string{workflow.Unfinished(o.Phase)}
		}
		return status, nil
	}
	var seen observation
	if err = workflow.InOrder(ctx, o.connectTarget, o.connectSource); err == nil {
		seen, err = o.observe(ctx)
	}
	if err != nil {
		status.Problems = []string{err.Error()}
		return status, ctx.Err()
	}
	sub, slot := seen.subscription, seen.slots[o.Name]
	status.Tables, status.CopiedTables, status.Errors, status.LagBytes, status.RetainedBytes = sub.Tables, sub.Copied, sub.Errors, slot.Lag, slot.Retained
	if status.Problems = seen.problems(o.record); len(status.Problems) == 0 && !slot.Active {
		status.Problems = []string{"the Dataset is not receiving changes. " + seeLog}
	}
	if o.DifferentTable != "" {
		status.Problems = append(status.Problems, fmt.Sprintf("table %s differed in the last comparison. %s", o.DifferentTable, startOver))
	}
	if !sub.Ready {
		status.Phase = workflow.Copying
	}
	return status, nil
}

func (o *operation) observe(ctx context.Context) (seen observation, err error) {
	before, err := o.target.subscription(ctx)
	if err != nil {
		return seen, err
	}
	if seen.slots, err = psql.Value[map[string]slot](ctx, o.source.db, `SELECT json_object_agg(slot_name, json_build_object('active', active,
		'lag', greatest(pg_current_wal_lsn() - confirmed_flush_lsn, 0), 'retained', greatest(pg_current_wal_lsn() - restart_lsn, 0)))
		FROM pg_replication_slots WHERE wal_status <> 'lost'`); err != nil {
		return seen, err
	}
	if seen.subscription, err = o.target.subscription(ctx); err != nil {
		return seen, err
	}
	// A worker may have created or dropped its slot between the queries.
	seen.subscription.IdleCopySlots = slices.DeleteFunc(seen.subscription.IdleCopySlots, func(s string) bool { return !slices.Contains(before.IdleCopySlots, s) })
	if seen.schema, err = o.source.schema(ctx); err != nil {
		return seen, err
	}
	seen.sourceProblems, err = psql.Column[string](ctx, o.source.db, sql("relations", "source_problems"))
	return seen, err
}

// problems lists what prevents a cutover and does not resolve automatically.
func (seen observation) problems(r record) []string {
	problems := slices.Clone(seen.sourceProblems)
	if !seen.subscription.Enabled {
		problems = append(problems, fmt.Sprintf("subscription %s of the Dataset was disabled or dropped. %s", r.Name, startOver))
	}
	for _, name := range append([]string{r.Name}, seen.subscription.IdleCopySlots...) {
		if _, exists := seen.slots[name]; !exists {
			problems = append(problems, fmt.Sprintf("the source has lost replication slot %s, for example through a failover, max_slot_wal_keep_size "+
				"or Patroni without ignore_slots. %s", name, startOver))
		}
	}
	if changes := schemaChanges(r.Schema, seen.schema); len(changes) > 0 {
		problems = append(problems, fmt.Sprintf("the source's schema has changed, and DDL is not replicated: %s. Revert the change, or abort the import",
			strings.Join(changes[:min(len(changes), 10)], ", ")))
	}
	return problems
}

func schemaChanges(copied, current map[string]string) (changes []string) {
	for name, hash := range current {
		if old, existed := copied[name]; !existed {
			changes = append(changes, name+" was created")
		} else if old != hash {
			changes = append(changes, name+" was altered")
		}
	}
	for name := range copied {
		if _, exists := current[name]; !exists {
			changes = append(changes, name+" was dropped")
		}
	}
	slices.Sort(changes)
	return changes
}

// checkHealth fails unless every table is being replicated.
func (o *operation) checkHealth(ctx context.Context) error {
	seen, err := o.observe(ctx)
	if err = cmp.Or(err, workflow.Refusal("the import cannot continue", seen.problems(o.record))); err == nil && !seen.subscription.Ready {
		return errors.New("the initial copy has not finished. Run `tripodctl import status` to see its progress")
	}
	return err
}

// awaitReplication is poll for a goal that depends on replication. It fails if replication is broken.
func (o *operation) awaitReplication(ctx context.Context, interval time.Duration, goal string, check func() (bool, error)) error {
	checked, errorCount, failing := time.Now(), 0, 0
	return workflow.Poll(ctx, interval, goal, func() (bool, error) {
		if done, err := check(); done || err != nil || time.Since(checked) < healthInterval {
			return done, err
		}
		seen, err := o.observe(ctx)
		if err := cmp.Or(err, workflow.Refusal("the import cannot continue", seen.problems(o.record))); err != nil {
			return false, err
		}
		if failing++; seen.subscription.Errors == errorCount && seen.slots[o.Name].Active {
			failing = 0
		}
		if checked, errorCount = time.Now(), seen.subscription.Errors; failing == failingChecks {
			return false, errors.New("replication keeps failing. " + seeLog)
		}
		return false, nil
	})
}

// catchUp returns when the target has applied every transaction that the source had committed before the call.
func (o *operation) catchUp(ctx context.Context) error {
	token, err := o.source.db.Text(ctx, advanceMarker)
	if err != nil {
		return err
	}
	return o.awaitReplication(ctx, fastPoll, "the Dataset has caught up with the source", func() (bool, error) {
		return psql.Value[bool](ctx, o.target.db, "SELECT token = "+sqlquote.PostgresLiteral(token)+` FROM :"import".marker`)
	})
}
