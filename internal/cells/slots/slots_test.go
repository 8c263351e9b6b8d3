package slots

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

const testSlots = 60

func randomSet(random *rand.Rand) Set {
	var spans []Span
	for range random.IntN(5) {
		first := random.Int32N(testSlots)
		spans = append(spans, Span{first, min(first+random.Int32N(15), testSlots-1)})
	}
	return NewSet(spans...)
}

func TestSetOperationsAgreeWithMembership(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		a, b := randomSet(random), randomSet(random)
		if parsed, err := Parse(a.String()); err != nil || !slices.Equal(parsed, a) {
			t.Fatalf("Parse(%q) = %v, %v", a, parsed, err)
		}
		inA, inB := slices.Collect(a.All()), slices.Collect(b.All())
		for slot := range int32(testSlots) {
			hasA, hasB := slices.Contains(inA, slot), slices.Contains(inB, slot)
			if a.Without(b).Has(slot) != (hasA && !hasB) || a.Intersect(b).Has(slot) != (hasA && hasB) {
				t.Fatalf("%v and %v have the difference %v and the intersection %v", a, b, a.Without(b), a.Intersect(b))
			}
		}
	}
}

func TestParseRefusesMalformedSlots(t *testing.T) {
	for _, text := range []string{"5-3", "-1", "1,,2", "1-2-3", "1–2", "0-99999999999", "a"} {
		if set, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v", text, set)
		}
	}
}

func TestMergeKeepsTheLatestChangeInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for range 300 {
		var changes []Map
		var latest [testSlots]int64
		for epoch := int64(1); epoch < 8; epoch++ {
			set := randomSet(random)
			changes = append(changes, Assign(set, Range{Cell: "a", Epoch: epoch}))
			for slot := range set.All() {
				latest[slot] = epoch
			}
		}
		var merged Map
		for _, i := range random.Perm(2 * len(changes)) {
			merged = merged.Merge(changes[i/2])
		}
		for slot, want := range latest {
			if got, _ := merged.Find(int32(slot)); got.Epoch != want {
				t.Fatalf("slot %d has epoch %d, want %d: %v", slot, got.Epoch, want, merged)
			}
		}
	}
}

func TestBalanceReachesTheWeightsAndThenMovesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	owners := Map{{Last: testSlots - 1, Cell: "0"}}
	for epoch := int64(1); epoch < 500; epoch++ {
		shares, weights := make([]Share, 7), int32(0)
		for i := range shares {
			cell := strconv.Itoa(i)
			shares[i] = Share{Cell: cell, Weight: random.Int32N(4), Owned: owners.OwnedBy(cell)}
			weights += shares[i].Weight
		}
		for _, transfer := range Balance(shares) {
			if len(transfer.Slots.Without(owners.OwnedBy(transfer.From))) > 0 {
				t.Fatalf("%v takes slots that its source does not own", transfer)
			}
			owners = owners.Merge(Assign(transfer.Slots, Range{Cell: transfer.To, Epoch: epoch}))
		}
		for i, s := range shares {
			shares[i].Owned = owners.OwnedBy(s.Cell)
			if off := shares[i].Owned.Len()*weights - testSlots*s.Weight; weights > 0 && max(off, -off) >= weights {
				t.Fatalf("%v is a whole slot away from its share of %d", shares[i], weights)
			}
		}
		if again := Balance(shares); len(again) > 0 {
			t.Fatalf("a balanced map needs %v", again)
		}
	}
}

func TestSlotOfAKey(t *testing.T) {
	numeric := Scheme{Slots: 1000, Pinned: []string{"42"}}
	for key, want := range map[string]int32{"1234": 234, "-1234": 234, "-9223372036854775808": 808, "42": 1000, "042": 1000, "1042": 42} {
		if got, err := numeric.Slot(key); err != nil || got != want {
			t.Errorf("Slot(%q) = %d, %v, want %d", key, got, err, want)
		}
	}
	if _, err := numeric.Slot("abc"); err == nil {
		t.Error("a numeric scheme accepts text")
	}
	// FIPS 180-2 gives the SHA-256 of "abc".
	if got, _ := (Scheme{Hashed: true, Slots: 1000}).Slot("abc"); got != 0xba7816bf%1000 {
		t.Errorf("the hashed slot of abc is %d", got)
	}
}
