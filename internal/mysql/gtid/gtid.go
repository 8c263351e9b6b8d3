// Package gtid is the pure arithmetic of MariaDB's global transaction IDs, which driver and guard
// share. It rests on a rule of the guard's: each start of a database takes a new server ID. So within
// a domain, a server ID names one unbroken stretch of writes, and two copies that hold one ID hold
// the same up to it. The transactions of different domains have no common order.
package gtid

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// ID names a transaction. Sequence counts those of the domain, without gaps.
type ID struct {
	Domain, Server uint32
	Sequence       int64
}

// String is MariaDB's form.
func (i ID) String() string { return fmt.Sprintf("%d-%d-%d", i.Domain, i.Server, i.Sequence) }

// History holds the last transaction of each server in each domain, by sequence number. It is
// what MariaDB calls gtid_binlog_state.
type History []ID

// Parse reads IDs that commas separate.
func Parse(text string) (History, error) {
	var h History
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' }) {
		var id ID
		if _, err := fmt.Sscanf(word, "%d-%d-%d", &id.Domain, &id.Server, &id.Sequence); err != nil || id.String() != word || id.Sequence < 0 {
			return nil, fmt.Errorf("%.100q is not a GTID, expected DOMAIN-SERVER-SEQUENCE", word)
		}
		h = h.With(id)
	}
	return h, nil
}

// Validate fails for a history of several domains, for which End, Until and Fork are not defined.
func (h History) Validate() error {
	if len(h.Domains()) > 1 {
		return fmt.Errorf("the history %s has several GTID domains", h)
	}
	return nil
}

// String is what Parse reads.
func (h History) String() string {
	words := make([]string, len(h))
	for i, id := range h {
		words[i] = id.String()
	}
	return strings.Join(words, ",")
}

// End is the last transaction of a history of one domain, or the zero ID.
func (h History) End() ID {
	if len(h) == 0 {
		return ID{}
	}
	return h[len(h)-1]
}

func (h History) of(id ID) int {
	return slices.IndexFunc(h, func(other ID) bool { return other.Domain == id.Domain && other.Server == id.Server })
}

// Holds is true when the transaction is part of the history.
func (h History) Holds(id ID) bool {
	i := h.of(id)
	return i >= 0 && h[i].Sequence >= id.Sequence
}

// With returns the history that holds id, too.
func (h History) With(id ID) History {
	if id == (ID{}) || h.Holds(id) {
		return h
	}
	longer := slices.Clone(h)
	if i := h.of(id); i >= 0 {
		longer[i] = id
	} else {
		longer = append(longer, id)
	}
	slices.SortStableFunc(longer, func(a, b ID) int { return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(a.Domain, b.Domain)) })
	return longer
}

// Until returns a history of one domain as it was after id, which it must hold.
func (h History) Until(id ID) History {
	return slices.DeleteFunc(slices.Clone(h), func(other ID) bool { return other.Sequence >= id.Sequence }).With(id)
}

// Fork is the last transaction of a history of one domain that both hold; related is false if there is none.
func (h History) Fork(other History) (fork ID, related bool) {
	for _, id := range slices.Backward(h) {
		if i := other.of(id); i >= 0 {
			id.Sequence = min(id.Sequence, other[i].Sequence)
			return id, true
		}
	}
	return ID{}, false
}

// Domains returns the sorted domains.
func (h History) Domains() (domains []uint32) {
	for _, id := range h {
		domains = append(domains, id.Domain)
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}

// MainDomain is the domain in which a server writes by default. The guard draws it from all 32-bit numbers
// when it creates a database, and people choose small numbers for further domains.
func (h History) MainDomain() uint32 { return slices.Max(append(h.Domains(), 0)) }

// In returns the history of one domain.
func (h History) In(domain uint32) History {
	return slices.DeleteFunc(slices.Clone(h), func(id ID) bool { return id.Domain != domain })
}

// Position holds the last transaction of each domain, like gtid_binlog_pos.
func (h History) Position() (position History) {
	for _, domain := range h.Domains() {
		position = position.With(h.In(domain).End())
	}
	return position
}

// Count returns the number of transactions in all domains, or the largest int64 if there are more.
func (h History) Count() (count int64) {
	for _, id := range h.Position() {
		count += min(id.Sequence, math.MaxInt64-count)
	}
	return count
}

// Contains reports whether h holds every transaction of other.
func (h History) Contains(other History) bool {
	return !slices.ContainsFunc(other, func(id ID) bool { return !h.Holds(id) })
}

// Union returns the history that holds the transactions of both.
func (h History) Union(other History) History {
	for _, id := range other {
		h = h.With(id)
	}
	return h
}

// Common returns h up to its fork from other, in each domain. It is empty if the histories are unrelated.
func (h History) Common(other History) (common History) {
	for _, domain := range h.Domains() {
		if fork, related := h.In(domain).Fork(other); related {
			common = common.Union(h.In(domain).Until(fork))
		}
	}
	return common
}
