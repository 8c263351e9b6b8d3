package scenario

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// electingHub fails every Get with an error until a point in time.
type electingHub struct {
	client.WithWatch
	until time.Time
	err   error
}

func (h electingHub) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	if time.Now().Before(h.until) {
		return h.err
	}
	return nil
}

func TestAReadOfTheHubSurvivesAnElection(t *testing.T) {
	timeout := &url.Error{Op: "Get", Err: context.DeadlineExceeded}
	for name, test := range map[string]struct {
		err              error
		outage, deadline time.Duration
		succeeds         bool
	}{
		"a timeout is retried":                  {timeout, 10 * time.Second, 0, true},
		"an unavailable member is retried":      {apierrors.NewServiceUnavailable("no leader"), 10 * time.Second, 0, true},
		"a long outage fails":                   {timeout, time.Hour, 0, false},
		"a rejection is not retried":            {apierrors.NewBadRequest("invalid"), time.Second, 0, false},
		"a read with a deadline is not retried": {timeout, time.Second, time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, hub := t.Context(), electingHub{until: time.Now().Add(test.outage), err: test.err}
			if test.deadline > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, test.deadline)
				defer cancel()
			}
			reader := retryingReader{WithWatch: hub, tell: func(string) {}, reconnect: func() (client.WithWatch, error) { return hub, nil }}
			if err := reader.Get(ctx, client.ObjectKey{}, nil); test.succeeds && err != nil || !test.succeeds && !errors.Is(err, test.err) {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}
