package effector

import (
	"errors"
	"testing"
	"testing/synctest"

	"tripod.dev/tripod/failover/driver"
)

// A standby that cannot reach its primary has one attempt to connect in progress, and the hub's next one in the queue.
func TestAFailoverWaitsForNoOperationOfTheFormerEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ctx := &replica{opLock: make(chan struct{}, 1)}, t.Context()
		former, current := driver.Call{Incarnation: 1, Epoch: 1}, driver.Call{Incarnation: 1, Epoch: 2}
		if err := s.admit(former.Incarnation, former.Epoch, 0); err != nil {
			t.Fatal(err)
		}
		running, release, err := s.lock(ctx, ctx, former)
		if err != nil {
			t.Fatal(err)
		}
		queued := make(chan error)
		go func() {
			_, _, err := s.lock(ctx, ctx, former)
			queued <- err
		}()
		synctest.Wait()

		if err := s.admit(former.Incarnation, former.Epoch, 0); err != nil || running.Err() != nil {
			t.Fatalf("a directive of the same epoch got %v, and the running operation %v", err, running.Err())
		}
		if err := s.admit(current.Incarnation, current.Epoch, 0); err != nil || running.Err() == nil {
			t.Fatalf("a directive of the next epoch got %v, and did not cancel the running operation", err)
		}
		release()
		if err := <-queued; !errors.Is(err, driver.ErrOlder) {
			t.Fatalf("the queued operation got the lock with %v, want ErrOlder", err)
		}
		if _, _, err := s.lock(ctx, ctx, current); err != nil {
			t.Error(err)
		}
	})
}
