package syncer_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"tripod.dev/tripod/syncer"
)

var errBroken = errors.New("broken")

// diary is a toy source that knows no Journal: a list of changes whose checkpoint is a text.
type diary struct {
	lines []line
	fails func() bool
}

// line sets a name to a value, or deletes the name if the value is empty.
type line struct{ name, value string }

func (d *diary) Read(from string, _ syncer.Limit) (syncer.Batch, string, bool, error) {
	at, _ := strconv.Atoi(from)
	switch {
	case d.fails():
		return syncer.Batch{}, "rubbish", false, errBroken
	case at == len(d.lines):
		return syncer.Batch{}, from, false, nil
	}
	key, next := syncer.Key{Name: d.lines[at].name}, strconv.Itoa(at+1)
	if d.lines[at].value == "" {
		return syncer.Batch{Deletes: []syncer.Key{key}}, next, true, nil
	}
	return syncer.Batch{Upserts: []syncer.Object{{Key: key, Body: []byte(d.lines[at].value)}}}, next, true, nil
}

type shelf struct {
	held  map[string]string
	fails func() bool
}

func (s shelf) Put(batch syncer.Batch) error {
	if s.fails() {
		return errBroken
	}
	for _, object := range batch.Upserts {
		s.held[object.Key.Name] = string(object.Body)
	}
	for _, key := range batch.Deletes {
		delete(s.held, key.Name)
	}
	return nil
}

func TestASourceWithACheckpointOfItsOwnLosesNothingWhateverFails(t *testing.T) {
	for seed := range uint64(200) {
		chance := rand.New(rand.NewPCG(seed, 0))
		fails := func() bool { return chance.IntN(5) == 0 }
		source, sink, want := &diary{fails: fails}, shelf{map[string]string{}, fails}, map[string]string{}
		for i := range 40 {
			l := line{name: strconv.Itoa(chance.IntN(12))}
			if delete(want, l.name); chance.IntN(4) > 0 {
				l.value = strconv.Itoa(i)
				want[l.name] = l.value
			}
			source.lines = append(source.lines, l)
		}
		saved := ""
		save := func(checkpoint string) error {
			if fails() {
				return errBroken
			}
			saved = checkpoint
			return nil
		}
		for err := errBroken; err != nil; {
			err = syncer.Drain(source, saved, syncer.Limit{}, sink, save)
		}
		if !maps.Equal(sink.held, want) || saved != "40" {
			t.Fatalf("seed %d: the sink holds %v at checkpoint %q, want %v at 40", seed, sink.held, saved, want)
		}
	}
}
