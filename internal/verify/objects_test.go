package verify

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

type object = agentv1.VerifyObject

// holding gives a copy one sequence, whose state depends on the number of earlier lists.
func (m *memoryCopy) holding(state func(lists int) *object) {
	lists := 0
	m.scope = agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS
	m.objects = func(r *agentv1.VerifyRequest) []*object {
		if r.GetDatabase() == "" {
			return nil
		}
		o := state(lists)
		if lists++; o == nil {
			return nil
		}
		o.Name = "s"
		return []*object{o}
	}
}

func TestOnlyALastingMismatchOfAnObjectIsADifference(t *testing.T) {
	always := func(o *object) func(int) *object { return func(int) *object { return o } }
	at := func(value int) *object { return &object{NextValue: fmt.Sprint(value)} }
	for name, c := range map[string]struct {
		primary, replica func(int) *object
		differences      int64
	}{
		"the sequences are equal":          {always(at(10)), always(at(10)), 0},
		"the replica is ahead":             {always(at(9)), always(at(10)), 0},
		"the replica is behind":            {always(at(10)), always(at(9)), 1},
		"the primary's value is unknown":   {always(&object{}), always(at(-9)), 0},
		"the definitions differ":           {always(&object{Checksum: 1}), always(&object{}), 1},
		"the replica lacks the object":     {always(at(1)), always(nil), 1},
		"the primary lacks the object":     {always(nil), always(at(1)), 1},
		"one server exempts the object":    {always(nil), always(&object{Exempt: true}), 0},
		"the primary keeps advancing":      {func(n int) *object { return at(10 + n) }, always(at(1)), 0},
		"the replica catches up very late": {always(at(confirmingRounds)), at, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			primary, replica := newCopies()
			primary.holding(c.primary)
			replica.holding(c.replica)
			report := Compare(t.Context(), primary.serve, replica.serve, Options{})
			if report.DifferentTables != c.differences || report.Equal() != (c.differences == 0) || primary.open || replica.open {
				t.Errorf("%s: %+v", name, report)
			}
		})
	}
}

func TestObjectsThatCannotBeListedMakeTheResultIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newCopies()
		primary.holding(func(int) *object { return &object{} })
		replica.scope, replica.before = primary.scope, func(r *agentv1.VerifyRequest) error {
			if r.GetStep() == agentv1.VerifyStep_VERIFY_STEP_LIST_OBJECTS {
				return errors.New("timeout")
			}
			return nil
		}
		if report := Compare(t.Context(), primary.serve, replica.serve, Options{}); report.DifferentTables > 0 || report.SkippedTables != 2 {
			t.Errorf("%+v", report)
		}
	})
}

func TestGuardsOfDifferentVersionsCompareWhatBothSupport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newer, older := newCopies()
		newer.holding(func(int) *object { return &object{} })
		newer.before = func(r *agentv1.VerifyRequest) error {
			if r.GetScope() > older.scope || r.GetStep() == agentv1.VerifyStep_VERIFY_STEP_LIST_OBJECTS {
				t.Errorf("the older guard does not support the request %v", r)
			}
			return nil
		}
		for _, report := range []Report{Compare(t.Context(), newer.serve, older.serve, Options{}), Compare(t.Context(), older.serve, newer.serve, Options{})} {
			if !report.Equal() {
				t.Errorf("%+v", report)
			}
		}
	})
}

func TestADowngradeEndsTheComparison(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newCopies()
		primary.scope, replica.scope = agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS, agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS
		report := Compare(t.Context(), primary.serve, replica.serve, Options{Progress: func(Progress) {
			replica.scope, replica.tables["b"][0] = agentv1.VerifyScope_VERIFY_SCOPE_UNSPECIFIED, 1
		}})
		if !errors.Is(report.Err, errDowngraded) || report.DifferentTables > 0 {
			t.Errorf("%+v", report)
		}
	})
}
