package effector_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/cells/restorepoint"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/s3store"
)

// archivedCells are PostgreSQL Datasets with a table of debits and credits.
type archivedCells map[string]*walArchive

func newArchivedCells(t *testing.T, names ...string) archivedCells {
	cells, server := archivedCells{}, s3store.Start(t, "store", false)
	for _, name := range names {
		f := newFleet(t, "north-1", "north-2", "south-1")
		f.form()
		a := newWALArchive(f)
		a.config.Description.Dataset, a.config.MaxLag = name, 10*time.Second
		a.addStore(server.Store)
		a.rootDoes("north-1", "ledger", "CREATE TABLE entry (transfer bigint, amount int); GRANT ALL ON entry TO PUBLIC")
		cells[name] = a
	}
	for _, a := range cells {
		a.runSidecar("north-1")
		a.awaitStatus("north-1", 0, "a base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })
	}
	return cells
}

// send delays each request by up to 30 ms, like a link between regions.
func (cells archivedCells) send(ctx context.Context, cell string, request cellcommand.Request) (response cellcommand.Response, _ error) {
	select {
	case <-time.After(rand.N(30 * time.Millisecond)):
	case <-ctx.Done():
		return response, ctx.Err()
	}
	r := cells[cell].direct("north-1", agentv1.Verb_VERB_CELL, time.Minute, func(d *agentv1.Directive) { d.Cell, _ = json.Marshal(request) })
	if r.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
		return response, errors.New(r.GetMessage())
	}
	return response, json.Unmarshal(r.GetCell(), &response)
}

// transfer commits a debit in one cell and then its credit in another, until ctx ends.
func (cells archivedCells) transfer(ctx context.Context, t *testing.T, from, to *pgx.Conn) {
	defer from.Close(context.Background())
	defer to.Close(context.Background())
	for ctx.Err() == nil {
		id := rand.Int64()
		_, err := from.Exec(t.Context(), "INSERT INTO entry VALUES ($1, -1)", id)
		if err == nil {
			_, err = to.Exec(t.Context(), "INSERT INTO entry VALUES ($1, 1)", id)
		}
		if err != nil {
			t.Errorf("a client saw %v", err)
			return
		}
	}
}

// creditsWithoutDebit restores every cell. A debit without its credit is a transfer in flight, which the outbox completes.
func (cells archivedCells) creditsWithoutDebit(t *testing.T, point archive.Point) (credits, transfers int) {
	sums := map[int64]int{}
	for _, cell := range point.Cells {
		a := cells[cell.Name]
		a.awaitRestorable("north-1", 0, cell.Time)
		r := a.prepareRestore(a.stores[0], archive.Target{Time: cell.Time}, false)
		must(t, r.start())
		r.query(restoredName, func(conn *pgx.Conn) error {
			var id int64
			var amount int
			rows, _ := conn.Query(t.Context(), "SELECT transfer, amount FROM entry")
			_, err := pgx.ForEachRow(rows, []any{&id, &amount}, func() error { sums[id] += amount; return nil })
			return err
		})
		r.remove()
	}
	for _, sum := range sums {
		credits += max(sum, 0)
	}
	return credits, len(sums)
}

func TestCellsRestoreToConsistentPoints(t *testing.T) {
	exhaustive.Only(t)
	testCellRestores(t, 20)
}

// testCellRestores returns the longest time for which a restore point has paused commits.
func testCellRestores(t *testing.T, restores int) (longest time.Duration) {
	names := []string{"a", "b", "c"}
	cells := newArchivedCells(t, names...)
	load, stopLoad := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	var planned archive.Point
	for i, name := range names {
		from, to := cells[name].enter("north-1"), cells[names[(i+1)%len(names)]].enter("north-1")
		clients.Go(func() { cells.transfer(load, t, from, to) })
		planned.Cells = append(planned.Cells, archive.PointCell{Name: name, Archive: cells[name].config.Description.ID})
	}
	recorder := restorepoint.Recorder{Send: cells.send, CheckMap: func(context.Context) error { return nil }}
	var times []time.Time
	var discarded []string
	wait(t, 5*time.Minute, "enough restore points", func() bool {
		planned.Time = time.Now().Truncate(time.Millisecond)
		if _, pause, err := recorder.Record(t.Context(), planned); err == nil {
			times, longest = append(times, planned.Time), max(longest, pause)
		} else {
			discarded = append(discarded, err.Error())
		}
		return len(times) == restores
	})
	t.Logf("the longest pause was %v, and %d attempts were discarded: %.500s", longest, len(discarded), strings.Join(discarded, "; "))

	t.Log("A hub that stalls between the steps neither prolongs the pause nor gets a point.")
	request := cellcommand.Request{PointName: archive.PointName(time.Now())}
	wait(t, time.Minute, "a pause", func() bool {
		request.Step = cellcommand.PreparePause
		_, prepareErr := cells.send(t.Context(), "a", request)
		request.Step = cellcommand.Pause
		_, err := cells.send(t.Context(), "a", request)
		return errors.Join(prepareErr, err) == nil
	})
	cells["a"].insert("north-1", 1)
	request.Step = cellcommand.Resume
	if _, err := cells.send(t.Context(), "a", request); err == nil {
		t.Error("Resume succeeded although a commit had passed")
	}
	stopLoad()
	clients.Wait()

	var point archive.Point
	for i, at := range times {
		wait(t, time.Minute, fmt.Sprint("the point of ", at, " in the store"), func() bool {
			point, _ = archiver.FindPoint(t.Context(), cells[names[i%len(names)]].stores[0], at)
			return point.Time.Equal(at)
		})
		if credits, transfers := cells.creditsWithoutDebit(t, point); credits > 0 || i > 0 && transfers == 0 {
			t.Errorf("point %d has %d credits without a debit in %d transfers", i, credits, transfers)
		} else {
			t.Logf("point %d has %d consistent transfers", i, transfers)
		}
	}

	t.Log("The check finds what clocks that differ by half a second would restore.")
	point.Cells[0].Time = point.Cells[0].Time.Add(-500 * time.Millisecond)
	if credits, _ := cells.creditsWithoutDebit(t, point); credits == 0 {
		t.Error("the check found no credit without a debit")
	}
	return longest
}
