package archiver

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/freeport"
)

// recoveredDatabase has nothing to replay.
type recoveredDatabase struct{ Restorer }

func (recoveredDatabase) Recover(ctx context.Context, _ guard.Place, _ func(archive.Progress), ready func(time.Time)) error {
	ready(newYear)
	<-ctx.Done()
	return nil
}

func TestARestoreAcceptsConnectionsBeforeItIsReportedReady(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	server := &RestoreServer{Driver: recoveredDatabase{}, Address: freeport.Addresses(t, 1)[0]}
	dialErr := errors.New("the restore was not reported ready")
	server.Ready = func(time.Time) {
		defer stop()
		var conn net.Conn
		if conn, dialErr = new(net.Dialer).DialContext(ctx, "tcp", server.Address); dialErr == nil {
			_ = conn.Close()
		}
	}
	if err := errors.Join(server.Run(ctx), dialErr); err != nil {
		t.Fatal(err)
	}
}

func TestARestoreThatCannotListenIsNotReportedReady(t *testing.T) {
	other, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	server := &RestoreServer{Driver: recoveredDatabase{}, Address: other.Addr().String(), Ready: func(time.Time) { t.Error("the restore was reported ready") }}
	if err := server.Run(t.Context()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Fatalf("got %v, want EADDRINUSE", err)
	}
}
