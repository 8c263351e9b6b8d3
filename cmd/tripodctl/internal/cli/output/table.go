// Package output implements the flags --output and --watch, prints tables, and makes users' text safe for a terminal.
package output

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/cli-runtime/pkg/printers"
)

// Table writes rows in kubectl's layout.
func Table(w io.Writer, header []string, rows [][]string) error {
	if s, ok := w.(*snapshot); ok {
		s.rememberTable(header, rows)
		w = &s.text
	}
	tw := printers.GetNewTabWriter(w)
	fmt.Fprintln(tw, strings.Join(header, "\t"))
	for _, r := range rows {
		for i, cell := range r {
			if cell == "" {
				r[i] = "-"
			}
		}
		fmt.Fprintln(tw, strings.Join(r, "\t"))
	}
	return tw.Flush()
}

// JSON writes v as JSON. If w is the output of a command that was given -o yaml or -o jsonpath, it uses that format instead.
func JSON(w io.Writer, v any) error {
	if f, ok := w.(formatted); ok {
		return f.print(v)
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// Condition returns a condition's status, with its reason unless it is True.
func Condition(conditions []metav1.Condition, kind string) string {
	c := meta.FindStatusCondition(conditions, kind)
	switch {
	case c == nil:
		return "Unknown"
	case c.Status == metav1.ConditionTrue || c.Reason == "":
		return string(c.Status)
	default:
		return fmt.Sprintf("%s (%s)", c.Status, c.Reason)
	}
}

func Age(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return duration.HumanDuration(time.Since(t))
}

func Message(w io.Writer, m proto.Message) error {
	text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return err
	}
	return JSON(w, json.RawMessage(text))
}

func Bytes(q resource.Quantity) string { return humanize.IBytes(uint64(max(0, q.Value()))) }

// FirstNames lists the first few names.
func FirstNames(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}

// OneLine removes from a hook's or user's text whatever would control a terminal or break a table.
func OneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// PlainRows stops control characters in users' text from acting on the terminal.
func PlainRows(rows [][]string) [][]string {
	for _, row := range rows {
		for i, cell := range row {
			if strings.ContainsFunc(cell, func(r rune) bool { return !strconv.IsGraphic(r) }) {
				row[i] = strconv.QuoteToGraphic(cell)
			}
		}
	}
	return rows
}
