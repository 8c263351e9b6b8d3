package results

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/test/bench/report"
)

const root = "../../.."

var stamp = report.Stamp{Commit: "abc", Date: "2026-01-02", Machine: "2 × CPU"}

func TestThePageIsCurrent(t *testing.T) {
	t.Chdir(root)
	rows, readErr := read()
	want, renderErr := render(pageTemplate, rows)
	got, err := os.ReadFile(PageFile)
	if err := errors.Join(readErr, renderErr, err); err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("%s is stale; run `make performance-page`", PageFile)
	}
	for _, row := range rows {
		if row.Met != nil && *row.Met && !row.MeetsGoal() {
			t.Errorf("%s is recorded as met, but %g misses the goal of %g", row.Bench, row.Ours, *row.Goal)
		}
	}
}

func TestARunReplacesAllRowsOfItsFiguresAndNoOthers(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(root, DataFile))
	t.Chdir(t.TempDir())
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(DataFile), 0o755), os.WriteFile(DataFile, data, 0o644)); err != nil {
		t.Fatal(err)
	}
	const figure = "release/overhead/release/p50"
	before, err := read()
	run := []report.Row{
		{Bench: figure, Ours: 1.5, Unit: "s", Better: report.Lower, Rounds: 5, Peer: "a, b", Goal: new(0.0), Met: new(false), Counts: map[string]int{"x": 0, "y": 7}, Stamp: stamp},
		{Bench: figure, Ours: 1.5, Unit: "s", Better: report.Lower, Rounds: 5, Peer: "c", Theirs: 2, Counts: map[string]int{}, Stamp: stamp},
	}
	if err := errors.Join(err, Record(run[:1]), Record(run)); err != nil {
		t.Fatal(err)
	}
	want := append(slices.DeleteFunc(before, func(row report.Row) bool { return row.Bench == figure }), run...)
	slices.SortFunc(want, compare)
	if after, err := read(); err != nil || !reflect.DeepEqual(after, want) {
		t.Errorf("the file has %d rows, which differ from the %d expected (error: %v)", len(after), len(want), err)
	}
}

func TestRender(t *testing.T) {
	rows := []report.Row{
		{Bench: "a", Ours: 12300, Unit: "op/s", Better: report.Higher, Rounds: 3, Peer: "p", Theirs: -100, Goal: new(1000.5), Met: new(true), Stamp: stamp},
		{Bench: "a", Unit: "op/s", Peer: "q", Theirs: 1234567},
		{Bench: "b", Ours: 2, Unit: "s", Goal: new(1.0), Met: new(false), Counts: map[string]int{"lost": 3, "duplicated": 0}, Stamp: stamp},
		{Bench: "c", Goal: new(1.0), Met: new(false)},
	}
	for source, want := range map[string]string{
		`{{.Row "a" "Rate"}}`:                                         "| Rate (`a`) | 12,300 op/s | p: -100 op/s; q: 1,234,567 op/s | ≥ 1,000.5: met | 3 | abc, A |",
		`{{.Row "b" ""}}`:                                             "| `b` | 2 s; lost: 3 |  | ≤ 1: **missed** | unknown | abc, A |",
		`{{$_ := .Row "b" ""}}{{.HiddenMisses}}`:                      "[c]",
		`{{.Why "a" "met"}}{{.Why "b" "known"}}{{.Why "" "unknown"}}`: "\n| `b` | known |\n| `c` | unknown |",
		`{{.RowIfRecorded "absent" ""}}{{.RowIfRecorded "b" ""}}`:     "\n| `b` | 2 s; lost: 3 |  | ≤ 1: **missed** | unknown | abc, A |",
		`{{.Row "absent" ""}}`:                                        "",
		`{{.Row "a" ""}}{{.Row "a" ""}}`:                              "",
	} {
		got, err := render(source, rows)
		if (err != nil) != (want == "") || err == nil && string(got) != want {
			t.Errorf("%s: got %q (error: %v), want %q, or an error if that is empty", source, got, err, want)
		}
	}
}

func TestDecodeRejectsDamagedRows(t *testing.T) {
	for _, line := range []string{"a,1 to 2,s,lower,1,,,,,,abc,d,m", "a,1,s,lower,1,2,,,,,abc,d,m", "a,1,s,lower,1,,,peer,,,abc,d,m", "a,1,s,lower,1,,,,,,,d,m"} {
		if _, err := decode(strings.Split(line, ",")); err == nil {
			t.Errorf("%s was accepted", line)
		}
	}
}
