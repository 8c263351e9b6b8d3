package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAFigureReplacesItsRowAndNoOther(t *testing.T) {
	before, err := os.ReadFile("../../../docs/data/benchmarks.csv")
	file := filepath.Join(t.TempDir(), "benchmarks.csv")
	if err != nil || os.WriteFile(file, before, 0o644) != nil {
		t.Fatal(err)
	}
	if err := record(file, strings.NewReader(`go build
{"bench":"store/put/3/c=1/256B","ours":1000000,"peer":"etcd 3.6.8","theirs":2,"unit":"op/s","ratio":0.5}
{"bench":"peers/new","system":"a|b","stopped":true,"lost":0}
`), "here", "abc"); err != nil {
		t.Fatal(err)
	}
	after, _ := os.ReadFile(file)
	for _, want := range []string{
		"store/put/3/c=1/256B,etcd 3.6.8,1000000,2,op/s,0.5,here,abc\n",
		`peers/new/a|b,,"lost 0, stopped true",,,,here,abc`,
	} {
		if !strings.Contains(string(after), want) {
			t.Errorf("the file lacks %q", want)
		}
	}
	if added := strings.Count(string(after), "\n") - strings.Count(string(before), "\n"); added != 1 {
		t.Errorf("%d rows were added, want 1", added)
	}
	if record(file, strings.NewReader("make: Error 1\n"), "", "") == nil {
		t.Error("a run without a figure passes")
	}
}
