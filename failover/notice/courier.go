package notice

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/backoff"
)

// courier serves one address.
type courier struct {
	*Sender
	secret   *corev1.Secret
	receipts *receipts
	// failed are the runs whose next notice was not taken. They hold up no other run.
	failed map[types.UID]setback
}

type setback struct {
	err   error
	pause time.Duration
	until time.Time
}

func (c *courier) run(ctx context.Context) {
	defer c.pending.DeleteLabelValues(c.secret.Name)
	to := readAddress(c.secret, &c.cfg.Dialer)
	defer to.client.CloseIdleConnections()
	for going := true; going; going = rest(ctx, lookEvery) {
		if err := c.round(ctx, to); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("webhook notifications are delayed, because the hub cannot read or save their delivery state; retrying",
				"address", c.secret.Name, "error", err)
		}
	}
}

// round sends what is due, each run's notices in their order, and stores the receipts.
func (c *courier) round(ctx context.Context, to *address) (err error) {
	if c.receipts == nil {
		if c.receipts, err = loadReceipts(ctx, c.cfg.Hub, c.secret); err != nil {
			return err
		}
	}
	runs, err := c.cfg.Runs(ctx)
	if err != nil {
		return err
	}
	begun, failed, pending, problem := time.Now(), map[types.UID]setback{}, 0, to.fault
	waiting := slices.DeleteFunc(slices.Clone(runs), func(run *v1alpha1.RecoveryRun) bool { return len(c.receipts.due(run)) == 0 })
	slices.SortFunc(waiting, func(a, b *v1alpha1.RecoveryRun) int {
		return cmp.Or(c.failed[a.UID].until.Compare(c.failed[b.UID].until), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})
	for _, run := range waiting {
		last := c.failed[run.UID]
		if time.Now().After(last.until) && time.Since(begun) < answerWithin {
			last.err, last.pause = c.deliver(ctx, to, run), backoff.Exponential{Initial: time.Second, Max: longestPause}.Next(last.pause)
			last.until = time.Now().Add(last.pause)
		}
		if pending += len(c.receipts.due(run)); last.err != nil {
			failed[run.UID], problem = last, cmp.Or(problem, last.err)
		}
	}
	if problem != nil && c.receipts.stored.Data[keyProblem] == "" && ctx.Err() == nil {
		c.cfg.Log.Warn("could not deliver a run's notification to a webhook, and will retry", "address", c.secret.Name, "error", problem)
	}
	c.failed = failed
	c.pending.WithLabelValues(c.secret.Name).Set(float64(pending))
	return c.receipts.store(ctx, c.cfg.Hub, runs, problem)
}

func (c *courier) deliver(ctx context.Context, to *address, run *v1alpha1.RecoveryRun) error {
	for _, n := range c.receipts.due(run) {
		err := to.send(ctx, eventOf(run, n))
		c.attempts.WithLabelValues(c.secret.Name, strconv.FormatBool(err == nil)).Inc()
		if err != nil {
			return err
		}
		c.receipts.take(run, n)
	}
	return nil
}
