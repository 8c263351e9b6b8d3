package slots

import (
	"cmp"
	"slices"
)

// Share is a cell's weight and the slots that it owns.
type Share struct {
	Cell   string
	Weight int32
	Owned  Set
}

// Transfer moves slots between two cells.
type Transfer struct {
	Slots    Set
	From, To string
}

// Balance returns the transfers that give each cell its share of all slots, and that move the fewest slots. A cell with
// weight 0 gives up all of its slots. If every weight is 0, there are no transfers.
func Balance(shares []Share) (transfers []Transfer) {
	needs := shortfalls(shares)
	to := 0
	for from, need := range needs {
		if need >= 0 {
			continue
		}
		_, surplus := shares[from].Owned.split(shares[from].Owned.Len() + need)
		for len(surplus) > 0 {
			for needs[to] <= 0 {
				to++
			}
			var given Set
			given, surplus = surplus.split(needs[to])
			needs[to] -= given.Len()
			transfers = append(transfers, Transfer{Slots: given, From: shares[from].Cell, To: shares[to].Cell})
		}
	}
	return transfers
}

// shortfalls returns how many slots each cell lacks. The numbers add up to zero.
func shortfalls(shares []Share) []int32 {
	var total, weights int64
	for _, s := range shares {
		total += int64(s.Owned.Len())
		weights += int64(s.Weight)
	}
	if weights == 0 {
		return nil
	}
	needs := make([]int32, len(shares))
	var roundedDown []int
	remainder := total
	for i, s := range shares {
		quota := total * int64(s.Weight) / weights
		needs[i] = int32(quota) - s.Owned.Len()
		remainder -= quota
		if total*int64(s.Weight)%weights != 0 {
			roundedDown = append(roundedDown, i)
		}
	}
	// The remainder stays with the cells that have a surplus, so that a balanced map needs no transfer.
	slices.SortStableFunc(roundedDown, func(a, b int) int { return cmp.Compare(needs[a], needs[b]) })
	for _, i := range roundedDown[:remainder] {
		needs[i]++
	}
	return needs
}

// split returns the lowest n slots, and the others.
func (s Set) split(n int32) (low, high Set) {
	for _, span := range s {
		if n == 0 {
			break
		}
		span.Last = min(span.Last, span.First+n-1)
		low = append(low, span)
		n -= span.Last - span.First + 1
	}
	return low, s.Without(low)
}
