// Package report defines the result row of all benchmarks, and prints it as one line of JSON.
package report

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"
)

// Better says whether a higher or a lower value is better.
type Better string

// The values of Better.
const (
	Higher Better = "higher"
	Lower  Better = "lower"
)

// Row is one result of Tripod. It may have a goal, and the result of a peer.
type Row struct {
	// Bench names the row, for example store/put/3/c=16/256B.
	Bench  string  `json:"bench"`
	Ours   float64 `json:"ours"`
	Unit   string  `json:"unit"`
	Better Better  `json:"better"`
	// Rounds is the number of repetitions, such as failovers, requests or timed runs, from which Ours was computed.
	// Print replaces zero with 1.
	Rounds int `json:"rounds"`
	// Peer names what Theirs was measured on. It is empty if there is no comparison.
	Peer   string  `json:"peer,omitempty"`
	Theirs float64 `json:"theirs"`
	// Goal is the worst acceptable value of Ours, or nil.
	Goal *float64 `json:"goal,omitempty"`
	// Incomplete means that the row misses its goal whatever Ours is, because the measurement
	// has ended early, has too few samples, or has failed an audit.
	Incomplete bool `json:"incomplete,omitempty"`
	// Met is computed by Print. It is nil without a goal.
	Met *bool `json:"met,omitempty"`
	// Counts are further totals of the same measurement, such as the requests that were sent.
	Counts map[string]int `json:"counts,omitempty"`
	Stamp
}

// Stamp says what was measured where. The runner adds it to each row.
type Stamp struct {
	Commit string `json:"commit,omitempty"`
	// Date is the commit's date, in the format 2006-01-02.
	Date    string `json:"date,omitempty"`
	Machine string `json:"machine,omitempty"`
}

// MeetsGoal reports whether the row has a goal and meets it.
func (r Row) MeetsGoal() bool {
	switch {
	case r.Goal == nil || r.Incomplete:
		return false
	case r.Better == Higher:
		return r.Ours >= *r.Goal
	default:
		return r.Ours <= *r.Goal
	}
}

// Print compares the row with its goal, rounds the values, and writes one line.
func (r Row) Print(out io.Writer) error {
	if r.Goal != nil {
		r.Met, r.Goal = new(r.MeetsGoal()), new(round(*r.Goal))
	}
	r.Ours, r.Theirs, r.Rounds = round(r.Ours), round(r.Theirs), max(r.Rounds, 1)
	if err := json.NewEncoder(out).Encode(r); err != nil {
		return fmt.Errorf("print the row %s: %w", r.Bench, err)
	}
	return nil
}

// MarshalJSON omits theirs if there is no peer, and adds the ratio of ours to theirs if it is defined.
func (r Row) MarshalJSON() ([]byte, error) {
	type fields Row
	line := struct {
		fields
		Theirs *float64 `json:"theirs,omitempty"`
		Ratio  *float64 `json:"ratio,omitempty"`
	}{fields: fields(r)}
	if r.Peer != "" {
		line.Theirs = &r.Theirs
	}
	if r.Peer != "" && r.Theirs != 0 {
		line.Ratio = new(round(r.Ours / r.Theirs))
	}
	return json.Marshal(line)
}

// Parse returns the row in a line of output. It returns false for any other line.
func Parse(line []byte) (Row, bool) {
	var row Row
	err := json.Unmarshal(line, &row)
	return row, err == nil && row.Bench != ""
}

// round keeps three significant digits. It leaves whole numbers exact, because they are counts.
func round(x float64) float64 {
	if x == math.Trunc(x) {
		return x
	}
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(x, 'g', 3, 64), 64) // FormatFloat's output always parses
	return rounded
}
