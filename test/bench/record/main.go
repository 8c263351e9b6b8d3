// Command record passes a benchmark's output on, and writes each of its JSON lines into the table
// of docs/performance.md, in the place of the row with the same figure and peer.
package main

import (
	"bufio"
	"bytes"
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

// header begins the table, which is the end of the page.
const header = "| figure | peer | ours | theirs | unit | ratio | machine | commit |\n|---|---|---|---|---|---|---|---|\n"

func main() {
	page := flag.String("page", "docs/performance.md", "the page with the table")
	commit := flag.String("commit", "unknown", "the commit that is measured")
	machine := flag.String("machine", thisMachine(), "the machine that measures")
	flag.Parse()
	if err := record(*page, io.TeeReader(os.Stdin, os.Stdout), *machine+" | "+*commit); err != nil {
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

// record writes the page after each row: a benchmark that fails late keeps its earlier figures.
func record(page string, output io.Reader, origin string) error {
	result := errors.New("the benchmark printed no JSON line with the field bench")
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		key, figures := rowOf(lines.Bytes())
		if key == "" {
			continue
		}
		if result = put(page, key, fmt.Sprintf("%s %s | %s |\n", key, figures, origin)); result != nil {
			break
		}
	}
	return errors.Join(result, lines.Err())
}

// rowOf returns the cells that name a line's row, and those with its figures; nothing for other
// output. A line without the field ours, which tells of one play, shows all its plain fields.
func rowOf(line []byte) (key, figures string) {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil || fields["bench"] == nil {
		return "", ""
	}
	take := func(name string) string {
		defer delete(fields, name)
		if fields[name] == nil {
			return ""
		}
		return strings.ReplaceAll(fmt.Sprint(fields[name]), "|", `\|`)
	}
	key = fmt.Sprintf("| %s | %s |", strings.TrimSuffix(take("bench")+"/"+take("system"), "/"), take("peer"))
	if fields["ours"] != nil {
		return key, strings.Join([]string{take("ours"), take("theirs"), take("unit"), take("ratio")}, " | ")
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if _, nested := fields[name].(map[string]any); !nested {
			all = append(all, name+" "+take(name))
		}
	}
	return key, strings.Join(all, ", ") + " |  |  | "
}

func put(page, key, row string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	prose, table, found := strings.Cut(string(text), header)
	if !found {
		return fmt.Errorf("%s has no table that begins with\n%s", page, header)
	}
	rows := slices.DeleteFunc(slices.Collect(strings.Lines(table)), func(old string) bool { return strings.HasPrefix(old, key) })
	rows = append(rows, row)
	slices.Sort(rows)
	return os.WriteFile(page, []byte(prose+header+strings.Join(rows, "")), 0o644)
}
