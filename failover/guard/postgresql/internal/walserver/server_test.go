package walserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"go.uber.org/goleak"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/test/authority"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	segmentSize = 1 << 20
	// The WAL crosses a 4 GiB boundary, and ends within its second segment.
	first, end = wal.LSN(1<<32 - segmentSize), wal.LSN(1<<32 + 200_000)
	standby    = "user=replicator password=secret replication=true sslmode=require"
)

// start returns a connection string without credentials, and the WAL that is served.
func start(t *testing.T) (string, []byte) {
	w := WAL{Directory: t.TempDir(), SystemID: "7", Timeline: 3, End: end, SegmentSize: segmentSize}
	content := make([]byte, 2*segmentSize)
	rand.Read(content)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, os.WriteFile(w.Directory+"/000000030000000000000FFF", content[:segmentSize], 0o600),
		os.WriteFile(w.Directory+"/000000030000000100000000", content[segmentSize:], 0o600)); err != nil {
		t.Fatal(err)
	}
	server := Server{WAL: w, Certificate: authority.New(t, "ca").Issue(t, "standby", ""), User: "replicator",
		Authenticate: func(password string) bool { return password == "secret" }}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		server.Run(t.Context(), listener)
	}()
	t.Cleanup(func() { <-ended })
	return fmt.Sprintf("host=127.0.0.1 port=%d ", listener.Addr().(*net.TCPAddr).Port), content[:end-first]
}

// receive returns the WAL that arrives before the first keepalive.
func receive(ctx context.Context, conninfo, command string) (received []byte, _ error) {
	conn, err := pgconn.Connect(ctx, conninfo)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	conn.Frontend().SendQuery(&pgproto3.Query{String: command})
	for err = conn.Frontend().Flush(); err == nil; {
		var message pgproto3.BackendMessage
		message, err = conn.ReceiveMessage(ctx)
		if data, ok := message.(*pgproto3.CopyData); ok && data.Data[0] == 'k' {
			break
		} else if ok {
			received = append(received, data.Data[1+3*8:]...)
		}
	}
	return received, err
}

func TestWALIsStreamedUpToItsEnd(t *testing.T) {
	address, want := start(t)
	got, err := receive(t.Context(), address+standby, "START_REPLICATION 0/FFF00000 TIMELINE 3")
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d served: %v", len(got), len(want), err)
	}
}

func TestEverythingElseIsRefused(t *testing.T) {
	address, _ := start(t)
	const stream = "START_REPLICATION 1/0 TIMELINE 3"
	for name, tc := range map[string]struct{ options, command, code string }{
		"a wrong password":         {" password=guess", stream, invalidPassword},
		"another user":             {" user=postgres", stream, cannotConnectNow},
		"a connection without TLS": {" sslmode=disable", stream, cannotConnectNow},
		"a connection for SQL":     {" replication=database", stream, cannotConnectNow},
		"a base backup":            {"", "BASE_BACKUP", notSupported},
		"another timeline":         {"", "START_REPLICATION 1/0 TIMELINE 2", notSupported},
		"a position past the end":  {"", "START_REPLICATION 1/100000 TIMELINE 3", notSupported},
		"a removed segment":        {"", "START_REPLICATION 0/FFE00000 TIMELINE 3", undefinedFile},
	} {
		got, err := receive(t.Context(), address+standby+tc.options, tc.command)
		if refused, ok := errors.AsType[*pgconn.PgError](err); !ok || refused.Code != tc.code || len(got) > 0 {
			t.Errorf("%s: received %d bytes and the error %v", name, len(got), err)
		}
	}
}
