package postgresql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/internal/eta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// work says how far the guard's long command has come, or is empty.
func (fs *findings) work(set driver.Dataset, status *agentv1.GuardStatus) (sentence string) {
	done, total := status.GetProgress().GetDoneBytes(), status.GetProgress().GetTotalBytes()
	fs.record(set.Key(), func(r *record) {
		if total == 0 {
			r.work = eta.Estimator{}
			return
		}
		now := eta.Sample{At: time.Now(), Done: done, Goal: total}
		switch busy := status.GetBusy(); {
		case busy == "Copy":
			sentence = fmt.Sprintf("is being cloned from the primary: %s of %s, %s", size(done), size(total), timeLeft(r.work.Left(now, assumedLine)))
		case busy == "Rewind":
			sentence = fmt.Sprintf("is being rewound with pg_rewind: %s of %s, %s", size(done), size(total), timeLeft(r.work.Left(now, assumedLine)))
		case strings.HasPrefix(busy, "Start"), busy == "Promote":
			sentence = replays(total-done, r.work.Left(now, assumedReplay))
		}
	})
	return sentence
}

func replays(bytes int64, left time.Duration) string {
	return fmt.Sprintf("is replaying %s of WAL, %s", size(bytes), timeLeft(left))
}

// noteOutcome keeps the failure of a promotion or a resynchronisation for the observations.
// A caller that has stopped waiting has seen no failure.
func (fs *findings) noteOutcome(ctx context.Context, set driver.Dataset, err error) {
	fs.record(set.Key(), func(r *record) {
		if r.failure = ""; err != nil && ctx.Err() == nil {
			r.failure = "cannot continue: " + strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "dataset "+set.Key()+": ")), " ")
		}
	})
}

// dataRisk returns the first problem that endangers the data or its backups, so that the member's
// status in the Dataset shows it even where no Application runs a preflight.
func dataRisk(checks []driver.Check) string {
	for _, c := range checks {
		if c.Problem != "" && (c.Name == checkArchiving || !c.Advisory && (c.Name == checkRoom || c.Name == checkCollation)) {
			return c.Problem
		}
	}
	return ""
}

// explain adds to an observation why the copy waits, its checks and its planned change.
func (fs *findings) explain(set driver.Dataset, status *agentv1.GuardStatus, o *driver.Observation) {
	if o.Waits == "" {
		o.Waits = fs.work(set, status)
	}
	fs.record(set.Key(), func(r *record) {
		if o.State == driver.StateRunning || o.State == driver.StateStreaming {
			r.failure = ""
		}
		if o.Waits == "" && r.failure != "" && o.State != driver.StateDiverged {
			if o.Waits = r.failure; o.Copy == driver.CopyEmpty {
				o.Message = "the database cannot start, because the volume holds no data of this dataset yet"
			}
		}
		o.Checks = slices.Concat(o.Checks, guardChecks(set, status, r.size, r.inspection.LowVolumes), withUnarchivedWAL(r.checks, r.inspection.UnarchivedWAL),
			r.inspection.collationChecks(set), commitModuleCheck(o), guardclient.Checks(status))
	})
	if o.Message == "" {
		o.Message = dataRisk(o.Checks)
	}
	guardclient.AddStoredState(status, o)
}
