package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	readTime  = 10 * time.Millisecond
	chunkRows = 100
)

// memoryCopy holds tables whose keys are row numbers. The tests in member-agent/effector use real databases.
type memoryCopy struct {
	tables map[string][]uint64
	// scope is that of the guard, and objects returns the accounts and sequences if the scope has them.
	scope   agentv1.VerifyScope
	objects func(*agentv1.VerifyRequest) []*agentv1.VerifyObject
	// before may fail a request.
	before    func(*agentv1.VerifyRequest) error
	snapshots int
	open      bool
}

func newCopies() (primary, replica *memoryCopy) {
	build := func() *memoryCopy {
		return &memoryCopy{tables: map[string][]uint64{"a": make([]uint64, 1000), "b": make([]uint64, 250)}, before: func(*agentv1.VerifyRequest) error {
			return nil
		}}
	}
	return build(), build()
}

func (m *memoryCopy) serve(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
	if err := errors.Join(ctx.Err(), m.before(r)); err != nil {
		return nil, err
	}
	response := &agentv1.VerifyResponse{Databases: []string{"db"}, Scope: m.scope}
	switch r.GetStep() {
	case agentv1.VerifyStep_VERIFY_STEP_LIST_OBJECTS:
		response.Objects = m.objects(r)
	case agentv1.VerifyStep_VERIFY_STEP_LIST_TABLES: // one table on each page
		for _, name := range slices.Sorted(maps.Keys(m.tables)) {
			if name > r.GetTable().GetName() {
				return &agentv1.VerifyResponse{Tables: []*agentv1.VerifyTable{{Name: name, ChunkSize: chunkRows}}, More: true}, nil
			}
		}
	case agentv1.VerifyStep_VERIFY_STEP_PREPARE, agentv1.VerifyStep_VERIFY_STEP_EXPORT:
		m.snapshots, m.open = m.snapshots+1, true
	case agentv1.VerifyStep_VERIFY_STEP_CLOSE:
		m.open = false
	case agentv1.VerifyStep_VERIFY_STEP_READ:
		response.Chunk = m.read(r)
		return response, retry.Sleep(ctx, readTime)
	}
	return response, nil
}

func (m *memoryCopy) read(r *agentv1.VerifyRequest) *agentv1.VerifyChunk {
	rows, ok := m.tables[r.GetTable().GetName()]
	if !ok {
		return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_ABSENT}
	}
	from, _ := strconv.Atoi(string(r.GetCursor()))
	to := min(len(rows), from+int(r.GetLimit()))
	chunk := &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_READ, Last: to == len(rows), NextCursor: []byte(strconv.Itoa(to))}
	for i := from; i < to; i++ {
		chunk.Rows, chunk.Checksum, chunk.LastKey = chunk.Rows+1, chunk.Checksum+rows[i], fmt.Sprint("id = ", i)
	}
	return chunk
}

func TestEveryRowIsLocatedExactly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for row := range 250 {
			primary, replica := newCopies()
			replica.tables["b"][row] = 1
			report := Compare(t.Context(), primary.serve, replica.serve, Options{})
			if len(report.Differences) != 1 || report.Differences[0].KeyRange != fmt.Sprint("id = ", row) || report.Rows != 1000 || primary.open || replica.open {
				t.Fatalf("row %d: %+v", row, report)
			}
		}
	})
}

// failSearch fails the given reads of the search for a row, and ends the snapshot as a guard does.
func (m *memoryCopy) failSearch(fails func(read int) bool) {
	reads := 0
	m.before = func(r *agentv1.VerifyRequest) error {
		if r.GetStep() != agentv1.VerifyStep_VERIFY_STEP_READ {
			return nil
		}
		if r.GetLimit() < chunkRows {
			reads++
			m.open = m.open && !fails(reads)
		}
		if !m.open {
			return errors.New("the snapshot was released")
		}
		return nil
	}
}

func TestARowIsLocatedAlthoughItsSnapshotEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for failing := 1; failing <= 7; failing++ {
			primary, replica := newCopies()
			replica.tables["b"][199] = 1
			replica.failSearch(func(read int) bool { return read == failing })
			report := Compare(t.Context(), primary.serve, replica.serve, Options{})
			if len(report.Differences) != 1 || report.Differences[0].KeyRange != "id = 199" || primary.open || replica.open {
				t.Errorf("after read %d failed: %+v", failing, report)
			}
		}
	})
}

func TestADifferenceIsReportedAlthoughItsRowCannotBeLocated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newCopies()
		replica.tables["a"][199] = 1
		replica.failSearch(func(int) bool { return true })
		report := Compare(t.Context(), primary.serve, replica.serve, Options{})
		if len(report.Differences) != 1 || report.Differences[0].KeyRange != "" || report.EqualTables != 1 || report.Err != nil || primary.open {
			t.Errorf("%+v", report)
		}
	})
}

func TestReadsTakeTheirShareOfTheTimeAndSnapshotsAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newCopies()
		began := time.Now()
		report := Compare(t.Context(), primary.serve, replica.serve, Options{DutyPercent: 2, SnapshotLifetime: time.Second})
		if elapsed := time.Since(began); !report.Equal() || elapsed != 13*readTime*50 || primary.snapshots != 7 {
			t.Errorf("13 chunks took %v in %d snapshots: %+v", elapsed, primary.snapshots, report)
		}
	})
}

func TestWhatWasNotComparedIsNeitherEqualNorDifferent(t *testing.T) {
	failing := func(step agentv1.VerifyStep, err error) func(*agentv1.VerifyRequest) error {
		return func(r *agentv1.VerifyRequest) error {
			if r.GetStep() == step {
				return err
			}
			return nil
		}
	}
	for want, before := range map[string]func(*agentv1.VerifyRequest) error{
		"table db.a: lag":                 failing(agentv1.VerifyStep_VERIFY_STEP_IMPORT, errors.New("lag")),
		"{db.a  timeout} {db.b  timeout}": failing(agentv1.VerifyStep_VERIFY_STEP_READ, errors.New("timeout")),
		"{db.*  denied}":                  failing(agentv1.VerifyStep_VERIFY_STEP_LIST_TABLES, errors.New("denied")),
		"table db.a: refused":             failing(agentv1.VerifyStep_VERIFY_STEP_READ, ErrRefused),
	} {
		synctest.Test(t, func(t *testing.T) {
			primary, replica := newCopies()
			replica.before = before
			report := Compare(t.Context(), primary.serve, replica.serve, Options{})
			if report.Equal() || report.DifferentTables > 0 || !strings.Contains(fmt.Sprint(report.Skipped, report.Err), want) || replica.open {
				t.Errorf("want %q in %+v", want, report)
			}
		})
	}
}

func TestATableThatIsRenamedMeanwhileIsComparedUnderItsNewName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, replica := newCopies()
		replica.tables["b"][7] = 1
		report := Compare(t.Context(), primary.serve, replica.serve, Options{Progress: func(Progress) {
			for _, m := range []*memoryCopy{primary, replica} {
				if rows, ok := m.tables["b"]; ok {
					m.tables["c"] = rows
					delete(m.tables, "b")
				}
			}
		}})
		if len(report.Differences) != 1 || report.Differences[0].Table != "db.c" || report.EqualTables != 1 {
			t.Errorf("%+v", report)
		}
	})
}

func TestAnOldAgentIsReportedAsNotSupported(t *testing.T) {
	_, err := ResponseOf("north-2", &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_REFUSED, Message: "verb 22 is newer than this agent: refused"})
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "north-2 refused the request: verification is not supported by this "+
		"version of tripod-agent") {
		t.Error(err)
	}
}
