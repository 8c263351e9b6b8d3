package audit

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"
	"time"

	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func TestComplianceCSVKeepsTextAsText(t *testing.T) {
	for text, want := range map[string]string{
		"CHG-17": "CHG-17", `变更 "17", b`: `变更 "17", b`, "=1+1": "'=1+1", "@SUM(A1)": "'@SUM(A1)", "-1": "'-1", "＝1": "'＝1", "a;+1": "a;'+1", "\t=1": "'",
	} {
		var out strings.Builder
		if err := printCompliance(&out, "csv", []*hubv1.Compliance{{LastMove: &hubv1.Compliance_Move{ChangeNumber: text}}}); err != nil {
			t.Fatal(err)
		}
		body, marked := strings.CutPrefix(out.String(), "\uFEFF")
		rows, err := csv.NewReader(strings.NewReader(body)).ReadAll()
		if err != nil || !marked {
			t.Fatalf("%q: %v", &out, err)
		}
		if got := rows[1][slices.Index(rows[0], "last_move_change_number")]; !strings.HasPrefix(got, want) {
			t.Errorf("%q is written as %q, want %q", text, got, want)
		}
	}
}

func TestAComplianceRangeIncludesItsLastDay(t *testing.T) {
	for _, text := range []string{"2026-12-31", "2027-01-01t08:00:00+08:00"} {
		if at, err := parseBound("--to", text, 1); err != nil || !at.AsTime().Equal(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)) {
			t.Errorf("%s ends at %v: %v", text, at.AsTime(), err)
		}
	}
	if _, err := parseBound("--to", "31/12/2026", 1); err == nil || !strings.Contains(err.Error(), "2026-12-31") {
		t.Errorf("a wrong date: %v", err)
	}
}
