package storage

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// side is one center's array with the volume "data".
type side struct {
	t      *testing.T
	pool   atomic.Pointer[Pool]
	away   atomic.Bool
	peers  *Peers
	mirror *Mirror
	role   string
}

func pair(t *testing.T) (a, b *side) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root mounts a disk")
	}
	a, b = &side{t: t}, &side{t: t}
	a.peers, b.peers = NewPeers(b.serve()), NewPeers(a.serve())
	a.mirror, b.mirror = NewMirror(a.pool.Load(), a.peers), NewMirror(b.pool.Load(), b.peers)
	return a, b
}

func (s *side) serve() (address string) {
	root, err := MountDisk(s.t.Context(), s.t.TempDir())
	if LacksBtrfs(err) {
		s.t.Skip(err)
	}
	s.check(err)
	s.t.Cleanup(func() { s.check(run(context.WithoutCancel(s.t.Context()), "umount", root)) })
	pool, err := OpenPool(root)
	s.check(err)
	s.pool.Store(pool)
	_, err = pool.Controller().CreateVolume(s.t.Context(), &csi.CreateVolumeRequest{Name: "data"})
	s.check(err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.away.Load() {
			panic(http.ErrAbortHandler)
		}
		s.pool.Load().PeerService().ServeHTTP(w, r)
	}))
	s.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (s *side) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *side) reboot() {
	pool, err := OpenPool(s.pool.Load().root)
	s.check(err)
	s.pool.Store(pool)
	s.mirror = NewMirror(pool, s.peers)
	s.away.Store(false)
}

func (s *side) round() Report {
	s.t.Helper()
	report, err := s.mirror.Round(s.t.Context(), Order{Name: "set", Volumes: map[string]string{"data": "data"}, Role: s.role, Interval: time.Nanosecond})
	s.check(err)
	return report
}

func (s *side) write(content string) error {
	return os.WriteFile(filepath.Join(s.pool.Load().VolumePath("data"), "file"), []byte(content), 0o644)
}

func (s *side) holds(want string) {
	s.t.Helper()
	if got, err := os.ReadFile(filepath.Join(s.pool.Load().contentLocked("data"), "file")); string(got) != want {
		s.t.Fatalf("the volume holds %q (%v), want %q", got, err, want)
	}
}

// settle gives two sides their roles and enough rounds for a copy and a difference.
func settle(a *side, roleA string, b *side, roleB string) (ofA, ofB Report) {
	a.role, b.role = roleA, roleB
	for range 3 {
		ofA, ofB = a.round(), b.round()
	}
	return ofA, ofB
}

func TestAVolumeGoesThereAndBackByItsDifferences(t *testing.T) {
	a, b := pair(t)
	a.check(a.write("one"))
	if ofA, ofB := settle(a, Primary, b, Secondary); ofA.LastSync.IsZero() || !ofB.LastSync.IsZero() || ofA.Degraded+ofB.Degraded != "" {
		t.Fatalf("after the first copy: %+v and %+v", ofA, ofB)
	}
	b.holds("one")
	a.check(a.write("two"))
	if a.role = Secondary; a.round().Degraded == "" {
		t.Error("a demoted side is in step before its peer has its last write")
	}
	if a.write("late") == nil {
		t.Error("a secondary was written to")
	}
	if ofA, _ := settle(a, Secondary, b, Secondary); ofA.Degraded != "" {
		t.Fatal(ofA.Degraded)
	}
	b.role = Primary
	b.round()
	b.holds("two")
	b.check(b.write("three"))
	for range 2 {
		if b.round(); a.round().Copying {
			t.Error("the way back began with a whole copy")
		}
	}
	a.holds("three")
}

func TestAPrimaryThatReturnsIsWithheldAndKeepsItsLastWritesUntilItIsForced(t *testing.T) {
	a, b := pair(t)
	a.check(a.write("sent"))
	settle(a, Primary, b, Secondary)
	a.check(a.write("never sent"))
	a.away.Store(true)
	b.role = Primary
	b.round()
	b.check(b.write("new"))
	a.reboot()
	if settle(a, Primary, b, Primary); a.pool.Load().withheldLocked("data") == "" {
		t.Error("the old primary may be mounted beside the new one")
	}
	ofA, ofB := settle(a, Secondary, b, Primary)
	if !strings.Contains(ofA.Degraded, "split-brain") || ofA.DivergedBytes < int64(len("never sent")) || !ofB.LastSync.IsZero() {
		t.Errorf("after the demotion: %+v and %+v", ofA, ofB)
	}
	a.holds("never sent")
	b.holds("new")
	if ofA, _ := settle(a, Resync, b, Primary); ofA.Degraded != "" {
		t.Fatal(ofA.Degraded)
	}
	a.holds("new")
}

func TestAPrimaryThatWasNotReplacedIsMountedAgain(t *testing.T) {
	a, b := pair(t)
	settle(a, Primary, b, Secondary)
	if a.reboot(); a.pool.Load().withheldLocked("data") == "" {
		t.Error("it may be mounted before its peer was asked")
	}
	if a.round(); a.pool.Load().withheldLocked("data") != "" {
		t.Error("it may not be mounted although its peer follows")
	}
}
