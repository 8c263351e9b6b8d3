package sim

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover"
)

var digest = flag.String("digest", "", "compare the engine with another commit (see TestASeedRepeatsItsDecisions): print, each, or a list of digests")

// TestASeedRepeatsItsDecisions runs schedules twice, and requires the same decisions in every turn. Otherwise, a seed
// that fails could not be replayed.
//
// With -digest, it also shows that a refactoring changes no decision. Before the change,
//
//	go test ./failover/sim -run 'RepeatsItsDecisions|WhateverComes' -seeds 400 -chances 400 -digest print -v
//
// prints five digests. After the change, pass them to -digest, separated by commas. If one differs,
// "-digest each" prints the digest of each schedule, and -seed N prints all decisions of one.
func TestASeedRepeatsItsDecisions(t *testing.T) {
	schedules := uint64(2)
	if *digest != "" {
		schedules = *seeds
	}
	for name, opt := range map[string]Options{"alone": {}, "plans": {Plans: true}, "people": {Plans: true, People: true}, "pledges": {Pledges: true}} {
		t.Run(name, func(t *testing.T) {
			run := func() *record {
				r := newRecord(*first, schedules)
				opt.Decided = func(seed uint64, e failover.Effects) { r.add(t, seed, effects(t, e)) }
				play(schedules, opt, func(Result) bool { return false })
				return r
			}
			original, replay := run(), run()
			for i, sum := range original.sums {
				if sum == [sha256.Size]byte{} || sum != replay.sums[i] {
					t.Errorf("schedule %d has the digests %x and %x, want the same nonzero digest twice", *first+uint64(i), sum[:8], replay.sums[i][:8])
				}
			}
			original.compare(t)
		})
	}
}

// record is what was decided in a number of schedules, each of which one goroutine plays.
type record struct {
	first uint64
	sums  [][sha256.Size]byte
}

func newRecord(first, schedules uint64) *record {
	return &record{first: first, sums: make([][sha256.Size]byte, schedules)}
}

func (r *record) add(t *testing.T, schedule uint64, said string) {
	sum := &r.sums[schedule-r.first]
	*sum = sha256.Sum256(append(sum[:], said...))
	if *seed == schedule {
		t.Log(said)
	}
}

func (r *record) compare(t *testing.T) {
	t.Helper()
	all := sha256.New()
	for i, sum := range r.sums {
		all.Write(sum[:])
		if *digest == "each" {
			t.Logf("schedule %d: %x", r.first+uint64(i), sum[:8])
		}
	}
	switch got := fmt.Sprintf("%x", all.Sum(nil)[:8]); {
	case *digest == "print":
		t.Logf("digest %s", got)
	case *digest != "" && *digest != "each" && !slices.Contains(strings.Split(*digest, ","), got):
		t.Errorf("digest %s is none of %s: the engine decides otherwise than before", got, *digest)
	}
}

// effects writes down everything that a turn wants.
func effects(t *testing.T, e failover.Effects) string {
	t.Helper()
	var reported []string
	for d := range e.Reported {
		reported = append(reported, d.String())
	}
	slices.Sort(reported)
	return encode(t, e.Detection, e.Create, e.Runs, e.Datasets, e.Services, e.Applications, e.Plans, reported, e.Commands, e.Hooks, e.Notes)
}

func encode(t *testing.T, all ...any) string {
	t.Helper()
	out, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
