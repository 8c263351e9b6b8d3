package notice

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/retry/backoff"
)

// courier serves one address.
type courier struct {
	*Sender
	secret   *corev1.Secret
	receipts *receipts
	// isolations may be nil.
	isolations cache.SharedInformer
	// failed are the sources whose next notice was not taken. They hold up no other source.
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
	for going := true; going; going = retry.Sleep(ctx, lookEvery) == nil {
		if err := c.round(ctx, to); err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("webhook notifications are delayed, because the hub cannot read or save their delivery state; retrying",
				"address", c.secret.Name, "error", err)
		}
	}
}

// round sends what is due, each source's notices in their order, and stores the receipts.
func (c *courier) round(ctx context.Context, to *address) (err error) {
	if c.receipts == nil {
		if c.receipts, err = loadReceipts(ctx, c.cfg.Hub, c.secret); err != nil {
			return err
		}
	}
	sources, err := c.sources(ctx)
	if err != nil {
		return err
	}
	begun, failed, pending, problem := time.Now(), map[types.UID]setback{}, 0, to.fault
	waiting := slices.DeleteFunc(slices.Clone(sources), func(s source) bool { return len(c.receipts.due(s)) == 0 })
	slices.SortFunc(waiting, func(a, b source) int {
		return cmp.Or(c.failed[a.UID].until.Compare(c.failed[b.UID].until), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
	})
	for _, s := range waiting {
		last := c.failed[s.UID]
		if time.Now().After(last.until) && time.Since(begun) < answerWithin {
			last.err, last.pause = c.deliver(ctx, to, s), backoff.Exponential{Initial: time.Second, Max: longestPause}.Next(last.pause)
			last.until = time.Now().Add(last.pause)
		}
		if pending += len(c.receipts.due(s)); last.err != nil {
			failed[s.UID], problem = last, cmp.Or(problem, last.err)
		}
	}
	if problem != nil && c.receipts.stored.Data[keyProblem] == "" && ctx.Err() == nil {
		c.cfg.Log.Warn("could not deliver a notification to a webhook, and will retry", "address", c.secret.Name, "error", problem)
	}
	c.failed = failed
	c.pending.WithLabelValues(c.secret.Name).Set(float64(pending))
	return c.receipts.store(ctx, c.cfg.Hub, sources, problem)
}

func (c *courier) deliver(ctx context.Context, to *address, s source) error {
	for _, n := range c.receipts.due(s) {
		err := to.send(ctx, s.event(n))
		c.attempts.WithLabelValues(c.secret.Name, strconv.FormatBool(err == nil)).Inc()
		if err != nil {
			return err
		}
		c.receipts.take(s, n)
	}
	return nil
}
