// Package gtid is the pure arithmetic of MariaDB's global transaction IDs, which driver and guard
// share. It rests on two rules of the guard's: a dataset has one domain, chosen by chance when it
// is formed, and each start of a database takes a new server ID. So a server ID names one unbroken
// stretch of writes, and two copies that hold one ID hold the same up to it.
package gtid

import (
	"cmp"
	"fmt"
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

// History holds the last transaction of each server that has written, the oldest first. It is
// what MariaDB calls gtid_binlog_state.
type History []ID

// Parse reads IDs that commas separate.
func Parse(text string) (History, error) {
	var h History
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' }) {
		var id ID
		if _, err := fmt.Sscanf(word, "%d-%d-%d", &id.Domain, &id.Server, &id.Sequence); err != nil || id.String() != word {
			return nil, fmt.Errorf("%q is not a GTID, expected DOMAIN-SERVER-SEQUENCE", word)
		}
		h = h.With(id)
	}
	return h, h.Validate()
}

// Validate refuses a history of several domains, whose transactions have no one order.
func (h History) Validate() error {
	if slices.ContainsFunc(h, func(id ID) bool { return id.Domain != h[0].Domain }) {
		return fmt.Errorf("the binlog has several GTID domains (%s), but Tripod supports only one. Clients must not set gtid_domain_id", h)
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

// End is the last transaction, or the zero ID.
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
	slices.SortFunc(longer, func(a, b ID) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return longer
}

// Until returns the history as it was after id, which it must hold.
func (h History) Until(id ID) History {
	return slices.DeleteFunc(slices.Clone(h), func(other ID) bool { return other.Sequence >= id.Sequence }).With(id)
}

// Fork is the last transaction that both histories hold; related is false if there is none.
func (h History) Fork(other History) (fork ID, related bool) {
	for _, id := range slices.Backward(h) {
		if i := other.of(id); i >= 0 {
			id.Sequence = min(id.Sequence, other[i].Sequence)
			return id, true
		}
	}
	return ID{}, false
}
