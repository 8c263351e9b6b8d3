package service

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/retry"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// rewatchAfter paces a watch that the Kubernetes API ends again and again.
const rewatchAfter = 500 * time.Millisecond

// errEnough ends a watch without a fault.
var errEnough = errors.New("the watch ended normally")

var changes = map[watch.EventType]hubv1.Change{watch.Added: hubv1.Change_ADDED, watch.Modified: hubv1.Change_MODIFIED, watch.Deleted: hubv1.Change_DELETED}

// follow passes the events of a watch on. When the watch ends or expires it is begun anew, which
// the hub judges anew: a right that was taken away ends the call here.
func follow(ctx context.Context, begin func() (watch.Interface, error), pass func(hubv1.Change, runtime.Object) error) error {
	for {
		events, err := begin()
		if err == nil {
			err = drain(events, pass)
		}
		switch {
		case errors.Is(err, errEnough):
			return nil
		case err != nil && !apierrors.IsResourceExpired(err):
			return err
		}
		if err := retry.Sleep(ctx, rewatchAfter); err != nil {
			return err
		}
	}
}

func drain(events watch.Interface, pass func(hubv1.Change, runtime.Object) error) error {
	defer events.Stop()
	for event := range events.ResultChan() {
		change, known := changes[event.Type]
		if !known {
			break
		}
		if err := pass(change, event.Object); err != nil {
			return err
		}
	}
	return nil
}

// since has a watch go on from what was read.
func since(version string) client.ListOption {
	return &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version}}
}
