// Package verify compares the tables, sequences and accounts of a replica with its primary while clients write.
//
// Both copies open the same snapshot and checksum each table in chunks. A mismatch counts as a
// difference only when it appears again in a second snapshot, for which both copies prove that no
// DDL interfered. The package knows no database: the guards interpret positions and cursors.
// Decision 0037 explains the design.
package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// DefaultDutyPercent is the share of the time during which a comparison reads.
	DefaultDutyPercent = 5
	// MaxFindings bounds each list in a Report.
	MaxFindings = 10

	// defaultSnapshotLifetime is short because rows that change often keep every version while a
	// snapshot is open, which slows writes down more than the reading does.
	defaultSnapshotLifetime = 5 * time.Second
	// attempts is how often a step may fail in a row.
	attempts = 5
	// maxPause is below the time after which a guard releases an unused snapshot.
	maxPause = 30 * time.Second
)

// ErrRefused marks an error of a Copy that a retry cannot fix.
var ErrRefused = errors.New("refused")

// Copy sends one request to the guard of a database and waits for the response. It must return
// within a bounded time.
type Copy func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error)

// ResponseOf translates the result of a VERIFY directive to a cluster for a Copy.
func ResponseOf(cluster string, result *agentv1.DirectiveResult) (*agentv1.VerifyResponse, error) {
	message := strings.TrimSuffix(result.GetMessage(), ": "+ErrRefused.Error())
	if rest, found := strings.CutPrefix(message, "dataset "); found {
		if name, cause, _ := strings.Cut(rest, " "); strings.HasSuffix(name, ":") {
			message = cause // The report already names the dataset.
		}
	}
	switch result.GetOutcome() {
	case agentv1.Outcome_OUTCOME_DONE:
		return result.GetVerify(), nil
	case agentv1.Outcome_OUTCOME_REFUSED:
		if strings.Contains(message, "is newer than this agent") { // the released agents' words for an unknown verb
			message = "verification is not supported by this version of tripod-agent; upgrade the agent"
		}
		return nil, fmt.Errorf("cluster %s %w the request: %s", cluster, ErrRefused, message)
	}
	return nil, fmt.Errorf("cluster %s: %s", cluster, message)
}

// Options tune a comparison. The zero value is valid.
type Options struct {
	// DutyPercent is the share of the time during which the databases read, from 1 to 100.
	DutyPercent int
	// Progress is called after each chunk and the pause that follows it.
	Progress func(Progress)
	// SnapshotLifetime is the age at which a snapshot is replaced, so that vacuum and purge can proceed.
	SnapshotLifetime time.Duration
	// RetryDelay is the pause after a failed step.
	RetryDelay time.Duration
}

// Progress is the state of a running comparison.
type Progress struct {
	Table string
	// DoneBytes and TotalBytes are estimates.
	DoneBytes, TotalBytes int64
	// Report holds the findings so far.
	Report Report
}

// Finding describes a table that differs or that was not compared.
type Finding struct {
	// Table is empty for a key, a sequence or an account.
	Table string
	// KeyRange locates the first difference in the table, and may be empty. Without a table, it names the object.
	KeyRange string
	Message  string
}

// Report is the result of a comparison.
type Report struct {
	// CopyID identifies the replica's data directory.
	CopyID string
	// EqualTables and Rows count what was found equal.
	EqualTables, Rows int64
	// DifferentTables and SkippedTables count all findings, of which the lists hold the first ones.
	DifferentTables, SkippedTables int64
	Differences, Skipped           []Finding
	// Err says why the comparison ended before the last table. Differences are valid nevertheless.
	Err error
}

// Equal is true when every table was compared and none differs.
func (r Report) Equal() bool { return r.Err == nil && r.DifferentTables == 0 && r.SkippedTables == 0 }

// comparison is one call of Compare.
type comparison struct {
	Options
	pair
	report      Report
	done, total int64
	// vanished names the listed tables that neither copy had in its snapshot.
	vanished []string
	// unreadable names the databases that are already reported as not compared.
	unreadable []string
}

// Compare returns when every table has been compared, a copy stays unavailable, or ctx ends.
func Compare(ctx context.Context, primary, replica Copy, options Options) Report {
	c := newComparison(primary, replica, options)
	defer c.close(ctx)
	if c.report.Err = c.run(ctx); c.report.Err == nil && c.scope >= agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS {
		c.report.Err = c.compareObjects(ctx)
	}
	c.report.CopyID = c.copyID
	return c.report
}

func newComparison(primary, replica Copy, options Options) *comparison {
	options.DutyPercent = cmp.Or(options.DutyPercent, DefaultDutyPercent)
	options.SnapshotLifetime = cmp.Or(options.SnapshotLifetime, defaultSnapshotLifetime)
	options.RetryDelay = cmp.Or(options.RetryDelay, time.Second)
	if options.Progress == nil {
		options.Progress = func(Progress) {}
	}
	return &comparison{Options: options, pair: pair{primary: primary, replica: replica}}
}

// run lists the tables again after one has vanished, because it may have been renamed.
func (c *comparison) run(ctx context.Context) error {
	compared := map[string]bool{}
	for range attempts {
		tables, err := c.listTables(ctx)
		if err != nil {
			return err
		}
		tables = slices.DeleteFunc(tables, func(t table) bool { return compared[t.String()] })
		for _, t := range tables {
			c.total += t.GetSizeBytes()
		}
		c.vanished = nil
		for _, t := range tables {
			if err := c.compareTable(ctx, t); err != nil {
				return fmt.Errorf("cannot compare table %s: %w", t, err)
			}
			compared[t.String()] = !slices.Contains(c.vanished, t.String())
			c.done += t.GetSizeBytes()
		}
		if len(c.vanished) == 0 {
			return nil
		}
	}
	for _, name := range c.vanished {
		c.addSkipped(name, errors.New("the table was dropped or renamed during the verification. Run `tripodctl verify` again"))
	}
	return nil
}

// retry repeats step until it succeeds, is refused, or has failed too often.
func (c *comparison) retry(ctx context.Context, step func() error) error {
	for attempt := 1; ; attempt++ {
		err := step()
		if err == nil || errors.Is(err, ErrRefused) || attempt == attempts {
			return err
		}
		if err := retry.Sleep(ctx, c.RetryDelay); err != nil {
			return err
		}
	}
}

// throttle pauses so that the work since the last pause takes DutyPercent of the time.
func (c *comparison) throttle(ctx context.Context) error {
	pause := min(c.busy*time.Duration(100-c.DutyPercent)/time.Duration(c.DutyPercent), maxPause)
	c.busy = 0
	return retry.Sleep(ctx, pause)
}

func (c *comparison) addSkipped(name string, reason error) {
	c.skip(Finding{Table: name, Message: reason.Error()})
}

func (c *comparison) skip(f Finding) {
	if c.report.SkippedTables++; len(c.report.Skipped) < MaxFindings {
		c.report.Skipped = append(c.report.Skipped, f)
	}
}

func (c *comparison) addDifference(f Finding) {
	if c.report.DifferentTables++; len(c.report.Differences) < MaxFindings {
		c.report.Differences = append(c.report.Differences, f)
	}
}
