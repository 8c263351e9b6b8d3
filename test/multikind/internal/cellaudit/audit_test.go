package cellaudit

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

func TestAuditFindsEachPlantedFault(t *testing.T) {
	transfers := cellload.Transfers{{ID: "x", From: 1000, To: 7, Amount: 5, Acknowledged: true}, {ID: "unanswered", From: 1000, To: 8, Amount: 9}}
	debit, credit := Entry{"1", Booking{"1000/x", 1000, -5, 7}}, Entry{"2", Booking{"1000/x", 7, 5, 1000}}
	book := func(c *Cell, e Entry) {
		c.Entries = append(c.Entries, e)
		c.Balances[e.Account] += e.Amount
	}
	empty := func(c *Cell) { c.Entries, c.Balances = nil, map[int64]int64{} }
	for name, test := range map[string]struct {
		plant func(a, b *Cell)
		want  Report
	}{
		"nothing is wrong":                        {func(_, _ *Cell) {}, Report{}},
		"the previous owner retains its rows":     {func(a, _ *Cell) { book(a, credit) }, Report{}},
		"a whole transfer is lost":                {func(a, b *Cell) { empty(a); empty(b) }, Report{Lost: 1}},
		"a debit is lost":                         {func(a, _ *Cell) { empty(a) }, Report{Lost: 1, Unpaired: 1, Sum: 5}},
		"a credit is lost":                        {func(_, b *Cell) { empty(b) }, Report{Lost: 1, Unpaired: 1, Sum: -5}},
		"a credit is booked twice":                {func(_, b *Cell) { book(b, Entry{"3", credit.Booking}) }, Report{Duplicated: 1, Sum: 5}},
		"only the wrong cell has a credit":        {func(a, b *Cell) { empty(b); book(a, credit) }, Report{Lost: 1, Unpaired: 1, Misplaced: 1, Sum: -5}},
		"the wrong cell has also booked a credit": {func(a, _ *Cell) { book(a, Entry{"3", credit.Booking}) }, Report{Misplaced: 1}},
		"an unanswered transfer is half booked":   {func(a, _ *Cell) { book(a, Entry{"3", Booking{"1000/unanswered", 1000, -9, 8}}) }, Report{Unpaired: 1, Sum: -9}},
		"two unpaired entries cancel each other":  {func(a, b *Cell) { empty(a); book(b, Entry{"3", Booking{"8/y", 8, -5, 1000}}) }, Report{Lost: 1, Unpaired: 2}},
		"two wrong balances cancel each other":    {func(a, b *Cell) { a.Balances[1000]++; b.Balances[7]-- }, Report{WrongBalances: 2}},
		"a slot has two owners":                   {func(a, _ *Cell) { a.Slots = append(a.Slots, 500) }, Report{WrongSlots: 1}},
		"a slot has no owner":                     {func(_, b *Cell) { b.Slots = b.Slots[1:] }, Report{WrongSlots: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := Cell{Name: "a", Slots: []int64{0}, Balances: map[int64]int64{}}, Cell{Name: "b", Balances: map[int64]int64{}}
			for slot := int64(1); slot < cells.Slots; slot++ {
				b.Slots = append(b.Slots, slot)
			}
			book(&a, debit)
			book(&b, credit)
			test.plant(&a, &b)
			got := Audit(transfers, []Cell{a, b})
			if clean := cmp.Equal(test.want, Report{}); (got.Err() == nil) != clean {
				t.Errorf("Err() = %v, want an error: %t", got.Err(), !clean)
			}
			if tolerated := cmp.Equal(test.want, Report{Lost: test.want.Lost}); (got.AfterLoss().Err() == nil) != tolerated {
				t.Errorf("AfterLoss().Err() = %v, want an error: %t", got.AfterLoss().Err(), !tolerated)
			}
			if test.want.Lost > 0 {
				test.want.LostTransfers = transfers[:1]
			}
			test.want.Sent, test.want.Acknowledged, test.want.Examples = 2, 1, got.Examples
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("report (-want +got):\n%s", diff)
			}
		})
	}
}
