// Command record copies a benchmark's output, and writes each of its JSON lines into docs/data/benchmarks.csv.
// A new row replaces the row with the same figure and peer.
package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

var header = []string{"figure", "peer", "ours", "theirs", "unit", "ratio", "machine", "commit"}

func main() {
	file := flag.String("file", "docs/data/benchmarks.csv", "the file of results")
	commit := flag.String("commit", "unknown", "the commit that is measured")
	machine := flag.String("machine", thisMachine(), "the machine that measures")
	flag.Parse()
	if err := record(*file, io.TeeReader(os.Stdin, os.Stdout), *machine, *commit); err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
		os.Exit(1)
	}
}

func thisMachine() string {
	model := runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo") // without it the architecture does
	if found := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); found != nil {
		model = string(found[1])
	}
	return fmt.Sprintf("%d × %s", runtime.NumCPU(), model)
}

// record updates the file after each row, so that a benchmark that fails late keeps its earlier figures.
func record(file string, output io.Reader, machine, commit string) error {
	result := errors.New("the benchmark printed no JSON line with the field bench")
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		row := rowOf(lines.Bytes())
		if row == nil {
			continue
		}
		if result = put(file, append(row, machine, commit)); result != nil {
			break
		}
	}
	return errors.Join(result, lines.Err())
}

// rowOf returns the columns from figure to ratio for a benchmark's JSON line, and nil for other output.
// If the line has no field ours, that column lists all of its scalar fields.
func rowOf(line []byte) []string {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil || fields["bench"] == nil {
		return nil
	}
	take := func(name string) string {
		defer delete(fields, name)
		if fields[name] == nil {
			return ""
		}
		return fmt.Sprint(fields[name])
	}
	figure, peer := strings.TrimSuffix(take("bench")+"/"+take("system"), "/"), take("peer")
	if fields["ours"] != nil {
		return []string{figure, peer, take("ours"), take("theirs"), take("unit"), take("ratio")}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if _, nested := fields[name].(map[string]any); !nested {
			all = append(all, name+" "+take(name))
		}
	}
	return []string{figure, peer, strings.Join(all, ", "), "", "", ""}
}

func put(file string, row []string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		return fmt.Errorf("parse %s: %w", file, err)
	}
	if len(rows) == 0 || !slices.Equal(rows[0], header) {
		return fmt.Errorf("%s does not begin with the line %s", file, strings.Join(header, ","))
	}
	rows = append(slices.DeleteFunc(rows[1:], func(old []string) bool { return slices.Equal(old[:2], row[:2]) }), row)
	slices.SortFunc(rows, slices.Compare)
	var updated bytes.Buffer
	if err := csv.NewWriter(&updated).WriteAll(append([][]string{header}, rows...)); err != nil {
		return err
	}
	return os.WriteFile(file, updated.Bytes(), 0o644)
}
