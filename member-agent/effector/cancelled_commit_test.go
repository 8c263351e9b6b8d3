package effector_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

const transferAgain = "INSERT INTO transfer (id) VALUES (777) ON CONFLICT DO NOTHING"

// A client gives up a commit that waits for the standby, and asks again. What it is told
// then, it tells its customer.
func TestACommitThatIsFoundAfterATimeoutSurvivesAFailover(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	// The sockets to north-2 are full: nothing more reaches it.
	f.leaveUnacknowledgedTail("north-1", "north-2")

	first, err := f.connect("north-1")
	must(t, err)
	ctx, giveUp := context.WithCancel(t.Context())
	done := make(chan error, 1)
	before := f.waiting("north-1")
	go func() { _, err := first.Exec(ctx, "INSERT INTO transfer (id) VALUES (777)"); done <- err }()
	wait(t, 10*time.Second, "the commit waits for the standby", func() bool { return f.waiting("north-1") > before })
	giveUp()
	if err := <-done; err == nil {
		t.Fatal("the client was told that the commit is done")
	}
	wait(t, 10*time.Second, "the server has read the cancel request", func() bool {
		log, err := os.ReadFile(filepath.Join(f.centers["north-1"].dir, "log"))
		must(t, err)
		return regexp.MustCompile(`WARNING:  (canceling wait for|the commit still waits for)`).Match(log)
	})

	reported := f.repeats(transferAgain)
	f.powerOff("north-1")
	f.freeze("north-2", syscall.SIGCONT)
	f.failOver("north-2")
	if reported {
		t.Error("a repeated INSERT was told that 777 is there while no standby had it")
	}
	if reported && !slices.Contains(f.present("north-2"), 777) {
		t.Error("north-2 does not have it")
	}
	f.silence("north-1", false)
	f.powerOn("north-1")
	f.waitState("north-1", "Streaming")
}

// repeats runs a statement on north-1 until it is answered or waits for the
// transaction that wrote the same row.
func (f *fleet) repeats(sql string) (answered bool) {
	f.t.Helper()
	conn, err := f.connect("north-1")
	must(f.t, err)
	defer conn.Close(context.Background())
	var statement sync.WaitGroup
	defer statement.Wait()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	done := make(chan error, 1)
	statement.Go(func() { _, err := conn.Exec(ctx, sql); done <- err })
	wait(f.t, 10*time.Second, "an answer, or a wait for the first transaction", func() bool {
		select {
		case err := <-done:
			answered = err == nil
			return true
		default:
		}
		blocked := false
		f.query("north-1", func(conn *pgx.Conn) error {
			return conn.QueryRow(f.t.Context(), "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'transactionid' AND query = $1", sql).Scan(&blocked)
		})
		return blocked
	})
	return answered
}
