package scenario

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/test/multikind/validate"
)

// Outcome is what came of one test of a scenario in one round. A figure that the
// test did not take is missing.
type Outcome struct {
	Scenario string `json:"scenario,omitempty"`
	Test     string `json:"test"`
	Round    int    `json:"round"`
	// Passed is false for a test that has failed or was skipped.
	Passed bool `json:"passed"`
	// RTO is the longest time, in seconds, from a fault to the acknowledgement of a
	// transfer that was sent after it.
	RTO *float64 `json:"rto,omitempty"`
	// BeyondDrivers is how long many applications took, in seconds, over what their
	// slowest drivers take.
	BeyondDrivers *float64 `json:"beyond-drivers,omitempty"`
	// What the audit counted.
	Lost       *int `json:"lost,omitempty"`
	FoundLost  *int `json:"found-lost,omitempty"`
	ReadLost   *int `json:"read-lost,omitempty"`
	Duplicated *int `json:"duplicated,omitempty"`
	TwoEpochs  *int `json:"two-epochs,omitempty"`
	// Duration is in seconds, the repair of the fleet before it included.
	Duration float64 `json:"duration"`
}

// measure takes over the figures of the business that the scenario was played on.
func (o *Outcome) measure(outage time.Duration, audited *validate.Report) {
	if outage > 0 {
		rto := seconds(outage)
		o.RTO = &rto
	}
	if audited != nil {
		o.Lost, o.FoundLost, o.ReadLost = &audited.Lost, &audited.FoundLost, &audited.ReadLost
		o.Duplicated, o.TwoEpochs = &audited.Duplicated, &audited.AcceptedByTwoEpochs
	}
}

// Figures describes what the test has measured, for the results of `make qualify`.
func (o Outcome) Figures() string {
	var figures []string
	if o.RTO != nil {
		figures = append(figures, fmt.Sprintf("RTO %.1f s", *o.RTO))
	}
	if o.BeyondDrivers != nil {
		figures = append(figures, fmt.Sprintf("%.1f s beyond the drivers", *o.BeyondDrivers))
	}
	for _, c := range []struct {
		count    *int
		name     string
		showZero bool
	}{
		{o.Lost, "lost", true}, {o.FoundLost, "found and lost", false}, {o.ReadLost, "read and lost", false},
		{o.Duplicated, "duplicated", true}, {o.TwoEpochs, "by two epochs", true},
	} {
		if c.count != nil && (*c.count > 0 || c.showZero) {
			figures = append(figures, fmt.Sprintf("%d %s", *c.count, c.name))
		}
	}
	return strings.Join(figures, ", ")
}

// Recorder keeps the outcomes of one run of the suite. One goroutine uses it.
type Recorder struct {
	// Folder is where result.json goes; with an empty one nothing is written.
	Folder   string
	outcomes []Outcome
}

// Round is the number of the round that a test is in when it starts.
func (r *Recorder) Round(test string) int {
	round := 1
	for _, o := range r.outcomes {
		if o.Test == test {
			round++
		}
	}
	return round
}

// Add appends an outcome; result.json has it when Add returns, so that a suite that is
// ended early has told what it saw.
func (r *Recorder) Add(o Outcome) error {
	for _, s := range Catalogue() {
		if slices.ContainsFunc(s.Proofs, func(p Proof) bool { return p.Test == o.Test }) {
			o.Scenario = s.ID
		}
	}
	r.outcomes = append(r.outcomes, o)
	if r.Folder == "" {
		return nil
	}
	text, err := json.MarshalIndent(r.outcomes, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the outcomes: %w", err)
	}
	if err := os.MkdirAll(r.Folder, 0o755); err != nil {
		return fmt.Errorf("record the outcomes: %w", err)
	}
	if err := os.WriteFile(filepath.Join(r.Folder, "result.json"), append(text, '\n'), 0o644); err != nil {
		return fmt.Errorf("record the outcomes: %w", err)
	}
	return nil
}
