package ackproxy

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, flush func() error) (replica, source net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	p, err := Start(listener.Addr().String(), flush)
	must(t, err)
	t.Cleanup(p.Close)
	replica, err = net.Dial("tcp", p.Address())
	must(t, err)
	source, err = listener.Accept()
	must(t, err)
	t.Cleanup(func() { replica.Close(); source.Close() })
	return replica, source
}

func send(t *testing.T, to net.Conn, text string) {
	t.Helper()
	_, err := io.WriteString(to, text)
	must(t, err)
}

func TestAnAcknowledgementNeedsAFlushThatBeganAfterIt(t *testing.T) {
	begun, result := make(chan struct{}), make(chan error)
	replica, source := connect(t, func() error { begun <- struct{}{}; return <-result })
	send(t, replica, "1")
	<-begun
	send(t, replica, "2")

	send(t, source, "e") // events keep arriving during a flush
	_, err := replica.Read(make([]byte, 1))
	must(t, err)

	result <- nil
	<-begun
	result <- errors.New("input/output error")
	if got, _ := io.ReadAll(source); string(got) != "1" {
		t.Errorf("the source received the acknowledgements %q, want only the first", got)
	}
}

func TestTheReplicaSeesTheSourceHangUp(t *testing.T) {
	replica, source := connect(t, func() error { return nil })
	send(t, source, "last event")
	source.Close()
	if got, err := io.ReadAll(replica); err != nil || string(got) != "last event" {
		t.Errorf("the replica received %q (%v)", got, err)
	}
}

func TestAFlushCoversRotatedFilesAndItsFailureIsPermanent(t *testing.T) {
	dir := t.TempDir()
	purged, first, second := filepath.Join(dir, "0"), filepath.Join(dir, "1"), filepath.Join(dir, "2")
	must(t, errors.Join(os.WriteFile(first, nil, 0o600), os.WriteFile(second, nil, 0o600)))
	paths := []string{purged, first}
	log := &RelayLog{List: func() ([]string, error) { return paths, nil }}
	must(t, log.Flush())

	must(t, errors.Join(os.Remove(first), os.Symlink(os.DevNull, first))) // this device cannot be flushed
	for _, paths = range [][]string{{first, second}, {second}} {
		if log.Flush() == nil {
			t.Errorf("the flush of %v succeeded", paths)
		}
	}
}
