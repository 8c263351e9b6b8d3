package mariadb

import (
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/go-sql-driver/mysql"

	"tripod.dev/tripod/internal/mysql/gtid"
)

func TestOnlyAnInterruptedStatementBlocksAPromotion(t *testing.T) {
	for name, c := range map[string]struct {
		marker     crashMarker
		wasPrimary bool
		completed  int64
		blocked    bool
	}{
		"a primary that shut down cleanly":     {crashMarker{}, true, 0, false},
		"a primary that crashed":               {crashMarker{ID: "a"}, true, 9, true},
		"a standby that applied only rows":     {crashMarker{ID: "a"}, false, 9, false},
		"a standby that had completed its DDL": {crashMarker{ID: "a", LastDDL: 9}, false, 9, false},
		"a standby that had only logged it":    {crashMarker{ID: "a", LastDDL: 9}, false, 8, true},
	} {
		if reason := whyPromotionIsUnsafe(c.marker, c.wasPrimary, gtid.ID{Sequence: c.completed}); (reason != "") != c.blocked {
			t.Errorf("%s: the reason is %q, want blocked = %t", name, reason, c.blocked)
		}
	}
}

func TestADifferenceMustLastForSeveralRounds(t *testing.T) {
	type answers struct{ primary, replica reading }
	objects := func(pairs ...string) reading {
		digests := map[string]string{}
		for pair := range slices.Chunk(pairs, 2) {
			digests[pair[0]] = pair[1]
		}
		return reading{digests: digests}
	}
	failure := func(number uint16) reading { return reading{err: &mysql.MySQLError{Number: number}} }
	repeat := func(rounds int, primary, replica reading) []answers {
		return slices.Repeat([]answers{{primary, replica}}, rounds)
	}
	const markedAsCrashed = 1194
	one, two, none := objects("a", "1"), objects("a", "2"), objects()
	for name, c := range map[string]struct {
		rounds      []answers
		settled     bool
		differences []string
	}{
		"equal objects":                      {repeat(1, one, one), true, nil},
		"an unequal object, too few rounds":  {repeat(confirmingRounds-1, one, two), false, nil},
		"an unequal object":                  {repeat(confirmingRounds, one, two), false, []string{"a"}},
		"an object that the replica lacks":   {repeat(confirmingRounds, one, none), false, []string{"a"}},
		"an object that the primary lacks":   {repeat(confirmingRounds, none, one), false, []string{"a"}},
		"an object that a client changed":    {append(repeat(confirmingRounds-1, two, one), answers{two, two}), true, nil},
		"a client changes one after another": {[]answers{{two, one}, {objects("a", "2", "b", "1"), two}}, true, nil},
		"a lock on the primary":              {repeat(confirmingRounds, failure(lockWaitTimeout), one), false, nil},
		"a lock on the replica":              {repeat(confirmingRounds, one, failure(lockWaitTimeout)), false, nil},
		"a lost connection":                  {repeat(confirmingRounds, one, reading{err: io.EOF}), false, nil},
		"a table that a client dropped":      {repeat(1, failure(errNoSuchTable), one), true, nil},
		"a corrupt table on the replica":     {repeat(confirmingRounds, one, failure(markedAsCrashed)), false, []string{"the rows"}},
		"a corrupt table on the primary":     {repeat(confirmingRounds, failure(markedAsCrashed), one), false, nil},
		"a corrupt table on both":            {repeat(1, failure(markedAsCrashed), failure(markedAsCrashed)), true, nil},
	} {
		p, found := probe{query: "q", subject: "the rows"}, results{}
		for _, round := range c.rounds {
			_ = found.add(p, round.primary, round.replica)
		}
		if found.settled(p) != c.settled || !slices.Equal(found.differences(), c.differences) {
			t.Errorf("%s: settled is %t with the differences %q, want %t with %q", name, found.settled(p), found.differences(), c.settled, c.differences)
		}
	}
}

func TestOnlyEmptyAndRecentTablesAreCounted(t *testing.T) {
	parts := [][]string{{"d", "large", "", "99"}, {"d", "empty", "", "99"}, {"d", "renamed", "", "100"},
		{"d", "sales", "old", "99"}, {"d", "sales", "next", "99"}, {"d", "cache", "", "100"}}
	suspects, err := truncationSuspects(parts, []crash{{recoveredAt: 100, emptyTables: `["` + "`d`.`sales` PARTITION (`next`)" + `", "` + "`d`.`empty`" + `"]`}})
	if err != nil {
		t.Fatal(err)
	}
	engines := map[string]string{}
	for _, part := range parts {
		engines[tableReference(part[0], part[1], "")] = "InnoDB"
	}
	onPrimary := maps.Clone(engines)
	onPrimary["`d`.`cache`"] = "MEMORY" // a clone converts it
	var got []string
	for _, p := range snapshotProbes(inventory{engines: onPrimary, suspects: map[string]string{}}, inventory{engines: engines, suspects: suspects}) {
		got = append(got, p.query)
	}
	const count = "SELECT count(*) FROM `d`."
	if want := []string{count + "`empty`", count + "`renamed`", count + "`sales` PARTITION (`next`)"}; !slices.Equal(got, want) {
		t.Errorf("the probes are %q, want %q", got, want)
	}
}

func TestAPasswordIsSkippedOnlyWhileTheSecretsDiffer(t *testing.T) {
	primary := inventory{secrets: map[string]string{"61": "new", "62": "same"}}
	replica := inventory{secrets: map[string]string{"61": "old", "62": "same"}}
	if got := usersInRotation(primary, replica); !slices.Equal(got, []string{"61"}) {
		t.Errorf("the skipped users are %q", got)
	}
}
