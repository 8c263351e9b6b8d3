package mariadb

import (
	"fmt"
	"maps"
	"slices"

	"tripod.dev/tripod/internal/mysql/server"
)

// confirmingRounds is how many rounds in a row must find an object unequal. MariaDB's catalog is not
// versioned, so a single round also finds the objects that a client has changed during that round.
const confirmingRounds = 5

// MariaDB's error numbers.
const (
	errNoSuchTable      = 1146
	errUnknownPartition = 1735
)

// damageErrors mean that a table is missing or corrupt. The numbers below 1000 come from MyISAM and Aria.
var damageErrors = []int{29, 126, 127, 130, 134, 144, 145, 176, 1017, 1030, 1034, 1035, errNoSuchTable, 1194, 1195, 1712, errUnknownPartition, 1814, 1877, 1932}

// reading is one server's answer to a probe.
type reading struct {
	// digests maps the name of each object to a digest of its contents.
	digests map[string]string
	err     error
}

// results holds, for each probe that was read, the objects that every round so far has found unequal,
// and the number of those rounds. The key is the probe's query.
type results map[string]map[string]int

// settled is true if each object of the probe was found equal in some round.
func (r results) settled(p probe) bool {
	unequal, read := r[p.query]
	return read && len(unequal) == 0
}

// add records one round's readings of a probe. After an error the round does not count for that probe.
func (r results) add(p probe, primary, replica reading) error {
	primaryError, replicaError := server.ErrorNumber(primary.err), server.ErrorNumber(replica.err)
	damaged := slices.Contains(damageErrors, replicaError)
	switch {
	case primaryError == errNoSuchTable, primaryError == errUnknownPartition, damaged && primaryError == replicaError:
		r[p.query] = nil // a client has dropped the table, or a clone could not repair it
		return nil
	case primary.err != nil:
		return fmt.Errorf("cannot read %s on the primary: %w", p.subject, primary.err)
	case damaged:
		primary.digests, replica.digests = nil, map[string]string{p.subject: "unreadable"}
	case replica.err != nil:
		return fmt.Errorf("cannot read %s on the replica: %w", p.subject, replica.err)
	}
	before, read := r[p.query]
	unequal := map[string]int{}
	for _, digests := range []map[string]string{primary.digests, replica.digests} {
		for name := range digests {
			if primary.digests[name] != replica.digests[name] && (!read || before[name] > 0 || damaged) {
				unequal[name] = before[name] + 1
			}
		}
	}
	r[p.query] = unequal
	return nil
}

// differences returns the sorted names of the objects that surely differ.
func (r results) differences() []string {
	names := map[string]bool{}
	for _, unequal := range r {
		for name, rounds := range unequal {
			if rounds >= confirmingRounds {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
