package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// readRetryTimeout outlasts a hub election on an overloaded machine.
const readRetryTimeout = 30 * time.Second

// retryingReader retries a Get or List that the hub did not answer, as during an election.
// It does not retry if the context has a deadline, because such a caller polls or measures the outage.
type retryingReader struct {
	client.WithWatch
	// reconnect returns a client with a new connection.
	reconnect func() (client.WithWatch, error)
	tell      func(string)
}

func (r retryingReader) Get(ctx context.Context, key client.ObjectKey, object client.Object, options ...client.GetOption) error {
	return r.retry(ctx, func(c client.Reader) error { return c.Get(ctx, key, object, options...) })
}

func (r retryingReader) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	return r.retry(ctx, func(c client.Reader) error { return c.List(ctx, list, options...) })
}

func (r retryingReader) retry(ctx context.Context, read func(client.Reader) error) error {
	err := read(r.WithWatch)
	if _, limited := ctx.Deadline(); limited {
		return err
	}
	for deadline := time.Now().Add(readRetryTimeout); isUnavailable(err) && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
		r.tell(fmt.Sprintf("retrying a read that the hub did not answer: %v", err))
		var c client.WithWatch
		if c, err = r.reconnect(); err == nil {
			err = read(c)
		}
	}
	return err
}

func isUnavailable(err error) bool {
	_, transport := errors.AsType[*url.Error](err)
	return transport || errors.Is(err, context.DeadlineExceeded) ||
		apierrors.IsServiceUnavailable(err) || apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err) || apierrors.IsTooManyRequests(err)
}
