package staging

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/volume"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func directoryWith(t *testing.T, file, content string) string {
	directory := t.TempDir()
	must(t, os.MkdirAll(filepath.Dir(filepath.Join(directory, file)), 0o700))
	must(t, os.WriteFile(filepath.Join(directory, file), []byte(content), 0o600))
	return directory
}

// replica is a volume whose data directory has a file "table".
type replica struct {
	*Area
	t    *testing.T
	db   Database
	stop func()
}

func newReplica(t *testing.T, free int64) *replica {
	v, err := volume.Open(directoryWith(t, "data/base/table", "production"))
	must(t, err)
	r := &replica{t: t, stop: func() {}, db: Database{Volume: v, Secrets: directoryWith(t, "replication-password", "secret\n"), Remove: os.RemoveAll,
		Room:  func() (int64, int64) { return 1000, free },
		Aside: func(int64) (string, error) { return v.Path("tripod", "aside", "old"), nil }}}
	r.restart()
	t.Cleanup(func() { r.stop(); _ = v.Close() })
	return r
}

func (r *replica) restart() {
	r.stop()
	r.Area = NewArea(r.db)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	r.stop = func() { cancel(); running.Wait() }
}

// await repeats a request, as the hub does.
func (r *replica) await(request *agentv1.StageRestore, met func(*agentv1.RestoreStaging) bool) *agentv1.RestoreStaging {
	r.t.Helper()
	must(r.t, wait.PollUntilContextTimeout(r.t.Context(), time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		err := r.Request("ledger-db", request)
		return met(r.Staged()), err
	}))
	return r.Staged()
}

func (r *replica) stage(address string) *agentv1.RestoreStaging {
	r.t.Helper()
	return r.await(&agentv1.StageRestore{Id: "run", Address: address, RestoreUid: "uid"}, func(s *agentv1.RestoreStaging) bool { return s.Complete || s.Failure != "" })
}

func (r *replica) read(directory ...string) string {
	content, _ := os.ReadFile(r.db.Volume.Path(append(directory, "base", "table")...))
	return string(content)
}

// offer serves one connection as a restore's pod does.
func offer(t *testing.T, id Identity, send func(c *Channel, volume string) error) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	acceptor, err := NewAcceptor(id)
	must(t, err)
	restored := directoryWith(t, "data/base/table", "restored")
	var serving sync.WaitGroup
	serving.Go(func() {
		if conn, err := listener.Accept(); err == nil {
			if channel, err := acceptor.Accept(conn); err == nil && channel.Propose(Offer{Bytes: 100, LastCommit: time.Unix(7, 0)}) == nil {
				_ = send(channel, restored) // The replica's status shows the result.
			}
			_ = conn.Close()
		}
	})
	t.Cleanup(func() { _ = listener.Close(); serving.Wait() })
	return listener.Addr().String()
}

func identity(t *testing.T, password, dataset, restore string) Identity {
	return Identity{Secrets: directoryWith(t, "replication-password", password), Dataset: dataset, Restore: restore}
}

func sendAll(c *Channel, volume string) error { return c.Send(volume, nil) }

func TestACopyIsInstalledOnceAndTheOldDataIsKept(t *testing.T) {
	for name, crash := range map[string]func(*replica){
		"without a crash": func(*replica) {},
		"after the first rename": func(r *replica) {
			must(r.t, os.Rename(r.db.Volume.Path(dataDirectory), r.db.Volume.Path(stagedDirectory)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, 1000)
			if s := r.stage(offer(t, identity(t, "secret", "ledger-db", "uid"), sendAll)); !s.Complete || s.LastCommitUnix != 7 || r.read("data") != "production" {
				t.Fatalf("the status is %v, and the data directory has %q", s, r.read("data"))
			}
			r.restart()
			if changed, err := r.Install("other", 2); changed || !errors.Is(err, guard.ErrRefused) {
				t.Fatalf("the copy of another run is installed: %t, %v", changed, err)
			}
			_, err := r.Install("run", 2)
			must(t, err)
			crash(r)
			r.restart()
			_, err = r.Install("run", 2)
			must(t, err)
			r.await(&agentv1.StageRestore{Id: "run", Discard: true}, func(s *agentv1.RestoreStaging) bool { return s.Id == "" })
			if data, old := r.read("data"), r.read("tripod", "aside", "old"); data != "restored" || old != "production" {
				t.Errorf("the data directory has %q, and the saved one %q", data, old)
			}
		})
	}
}

func TestAFailedTransferLeavesNothingToInstall(t *testing.T) {
	for name, c := range map[string]struct {
		password, dataset, restore string
		free                       int64
		send                       func(*Channel, string) error
	}{
		"another password":          {"other", "ledger-db", "uid", 1000, sendAll},
		"another dataset":           {"secret", "cards-db", "uid", 1000, sendAll},
		"a later restore":           {"secret", "ledger-db", "later", 1000, sendAll},
		"no space beyond a reserve": {"secret", "ledger-db", "uid", 199, sendAll},
		"a failed preparation":      {"secret", "ledger-db", "uid", 1000, func(c *Channel, volume string) error { return c.Send(volume, os.ErrInvalid) }},
		"a stream that ends early":  {"secret", "ledger-db", "uid", 1000, func(c *Channel, _ string) error { return c.report(nil) }},
		"a symbolic link": {"secret", "ledger-db", "uid", 1000, func(c *Channel, volume string) error {
			return errors.Join(os.Symlink("base", filepath.Join(volume, "data", "link")), sendAll(c, volume))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, c.free)
			s := r.stage(offer(t, identity(t, c.password, c.dataset, c.restore), c.send))
			_, left := os.Stat(r.db.Volume.Path(stagedDirectory))
			if _, err := r.Install("run", 2); s.Complete || err == nil || left == nil || r.read("data") != "production" {
				t.Errorf("the status is %v, Install returns %v, and the data directory has %q", s, err, r.read("data"))
			}
		})
	}
}

func TestOnlyItsOwnRunDeletesACopy(t *testing.T) {
	r := newReplica(t, 1000)
	r.stage(offer(t, identity(t, "secret", "ledger-db", "uid"), sendAll))
	must(t, r.Request("ledger-db", &agentv1.StageRestore{Id: "other", Discard: true}))
	if err := r.Request("ledger-db", &agentv1.StageRestore{Id: "other"}); err == nil || !r.Staged().Complete {
		t.Fatalf("a request of another run returns %v, and leaves %v", err, r.Staged())
	}
	// The standby's own data must not be promoted in the place of a copy that somebody has deleted.
	must(t, os.RemoveAll(r.db.Volume.Path(stagedDirectory)))
	if changed, err := r.Install("run", 2); changed || !errors.Is(err, guard.ErrRefused) {
		t.Errorf("without the copy, Install returns %t and %v", changed, err)
	}
}
