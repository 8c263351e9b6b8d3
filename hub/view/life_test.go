package view

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/watch"
	testclock "k8s.io/utils/clock/testing"
	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/search"
)

// life is a member that is cut off, killed and short of memory, with a watcher and a model of its past.
type life struct {
	view   *View
	config Config
	clock  *testclock.FakeClock
	agents []*agent
	// shown is what the view held at the end of each moment that it still may know.
	shown map[time.Time]map[string]string
	saved time.Time
	// watched is a watcher's picture at version.
	watched map[string]string
	version uint64
}

func everywhere(string) bool { return true }

func sources(taken snapshot) map[string]string {
	held := map[string]string{}
	taken.walk(place{}, "", func(o *object) bool { held[id(o)] = o.source + string(o.at(startVersion).json(nil)); return true })
	return held
}

func (l *life) pods() *collection { return l.view.collection(podResource) }

func (l *life) start(t *rapid.T) {
	var err error
	if l.view, err = New(l.config); err != nil {
		t.Fatal(err)
	}
	l.view.Load(t.Context())
	for _, a := range l.agents {
		a.view = l.view
		a.connect()
	}
}

// pass ends a moment.
func (l *life) pass(d time.Duration) {
	l.shown[l.clock.Now()] = sources(l.pods().snapshot(everywhere))
	l.clock.Step(d)
}

func (l *life) save(t *rapid.T) {
	l.view.upkeep(t.Context())
	l.saved = l.clock.Now()
	l.pass(20 * time.Second)
}

// kill loses what was not saved and, when the power goes, some of what was.
func (l *life) kill(t *rapid.T) {
	l.view.closeFiles()
	path := filepath.Join(l.config.Folder, fileName(podResource))
	if info, err := os.Stat(path); err == nil && rapid.Bool().Draw(t, "power") {
		_ = os.Truncate(path, rapid.Int64Range(0, info.Size()).Draw(t, "length"))
		l.saved = time.Time{}
	}
	maps.DeleteFunc(l.shown, func(at time.Time, _ map[string]string) bool { return at.After(l.saved) })
	l.clock.Step(20 * time.Second)
	l.start(t)
}

// follow reads on as a watch does, or lists after 410.
func (l *life) follow(t *rapid.T) {
	events, upTo, _, ok := l.pods().since(l.version)
	now := l.pods().snapshot(everywhere)
	if !ok {
		l.watched, l.version = sources(now), now.version
		return
	}
	for _, e := range events {
		kind, o, _ := e.seenBy(func(*object) bool { return true })
		state := o.source + string(o.at(startVersion).json(nil))
		if before, known := l.watched[id(o)]; e.version <= l.version || known == (kind == watch.Added) || kind == watch.Modified && before == state {
			t.Fatalf("%s of %s is a repeat, or follows a gap", kind, id(o))
		}
		if l.watched[id(o)], l.version = state, e.version; kind == watch.Deleted {
			delete(l.watched, id(o))
		}
	}
	l.version = upTo
	if diff := cmp.Diff(sources(now), l.watched); diff != "" {
		t.Fatalf("a watch differs from a list:\n%s", diff)
	}
}

// checkPast wants every moment that can be asked for to be as it was, or said to be forgotten.
func (l *life) checkPast(t *rapid.T) {
	for at, want := range l.shown {
		if asked, err := l.view.moment("asOf", at.Format(time.RFC3339)); err != nil || !asked.Equal(at) {
			continue
		}
		taken, want := l.pods().snapshotAt(at, everywhere), maps.Clone(want)
		for _, cluster := range taken.forgotten {
			maps.DeleteFunc(want, func(id, _ string) bool { return id[:1] == cluster })
		}
		if got := sources(taken); !maps.Equal(want, got) || len(taken.forgotten) > 0 && l.config.PastBytes == 0 {
			t.Fatalf("at %v, with %v forgotten:\n%s", at, taken.forgotten, cmp.Diff(want, got))
		}
	}
}

func TestThroughCutsKillsAndCompactionsTheViewItsWatchesAndItsPastAreTrue(t *testing.T) {
	folder := kept(t)
	rapid.Check(t, func(t *rapid.T) {
		l := &life{config: folder, clock: testclock.NewFakeClock(time.Date(2026, 11, 21, 0, 0, 0, 0, time.UTC)), shown: map[time.Time]map[string]string{}}
		l.config.Clock, l.config.Logger, l.config.Past = l.clock, slog.New(slog.DiscardHandler), time.Hour
		l.config.History, l.config.PastBytes = rapid.IntRange(1, 8).Draw(t, "history"), rapid.SampledFrom([]int64{0, 3000}).Draw(t, "budget")
		l.config.ReadAgain = func(cluster string) { t.Fatalf("the digests of %s differ", cluster) }
		_ = os.RemoveAll(l.config.Folder)
		l.start(t)
		defer func() { l.view.closeFiles() }()
		l.agents = []*agent{newAgent(t, l.view, "a", podResource), newAgent(t, l.view, "b", podResource)}
		for range rapid.IntRange(50, 300).Draw(t, "steps") {
			a, name := l.agents[rapid.IntRange(0, 1).Draw(t, "agent")], fmt.Sprint("p", rapid.IntRange(0, 90).Draw(t, "name")%6)
			switch action := rapid.IntRange(0, 39).Draw(t, "action"); {
			case action < 10:
				a.put(podResource, "ns", name, nil, nil)
			case action < 20:
				a.step(podResource)
			case action < 25:
				a.remove(podResource, "ns", name)
			case action < 30:
				l.pass(rapid.SampledFrom([]time.Duration{20 * time.Second, 20 * time.Second, 9 * time.Minute}).Draw(t, "time"))
			case action < 33:
				l.follow(t)
			case action < 35:
				a.disconnect()
				a.connect()
			case action < 39:
				l.save(t)
			default:
				l.kill(t)
			}
		}
		l.checkPast(t)
		for _, a := range l.agents {
			a.sync()
			want, _ := a.journals[podResource.GroupVersionResource].DigestAt(a.cursors[podResource.GroupVersionResource])
			if got := l.pods().digests()[a.name]; got.State != search.Equal || got.Digest != want.String() || got.Objects != len(a.contents()) {
				t.Fatalf("cluster %s has %d objects and digest %s; the view: %+v", a.name, len(a.contents()), want, got)
			}
		}
		l.follow(t)
	})
}
