package admission

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"tripod.dev/tripod/internal/durable"
)

// Every Raft heartbeat calls Heard, so a slow fsync must not delay it, or the leader steps down.
func TestASlowSaveDelaysNoHeartbeatAndLosesNothing(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	a := OpenAcquaintances(dir, log)
	writing, resumed, met := make(chan struct{}), make(chan struct{}), make(chan error)
	a.write = func(path string, data []byte, mode os.FileMode) error {
		close(writing)
		<-resumed
		return durable.WriteFile(path, data, mode)
	}
	go func() { met <- a.Met("b", Known{Start: 1, Mark: 7}) }()
	<-writing

	heard := make(chan struct{})
	go func() {
		a.Heard("b", 2, 30)
		close(heard)
	}()
	select {
	case <-heard:
	case <-time.After(30 * time.Second):
		t.Fatal("a heartbeat waits for the disk")
	}
	close(resumed)
	if err := <-met; err != nil {
		t.Fatal(err)
	}

	a.write = durable.WriteFile
	stopped, stop := context.WithCancel(t.Context())
	stop()
	a.Run(stopped)
	if got, want := OpenAcquaintances(dir, log).Of("b"), (Known{Start: 1, Mark: 7, Term: 2, Index: 30}); got != want {
		t.Errorf("the file holds %+v, want %+v", got, want)
	}
}
