package cell_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/internal/slots/cellcommand"
)

var cases = map[string]func(*rig){
	"slots move there and back under load": moveUnderLoad,
}

var isolationLevels = []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}

// load sends deposits to random cells, as the worst possible router would. stop returns how many were acknowledged.
func (r *rig) load() (stop func() int64) {
	var stopped atomic.Bool
	var acknowledged atomic.Int64
	var writers sync.WaitGroup
	for _, level := range isolationLevels {
		cells := []client{r.client("a"), r.client("b")}
		writers.Go(func() {
			for tick := time.Tick(2 * time.Millisecond); !stopped.Load(); <-tick {
				cell, account := rand.N(2), rand.N(100)
				_, err := cells[cell].Exec(r.Context(), fmt.Sprintf(`SET TRANSACTION ISOLATION LEVEL %s; SELECT tripod.enter(%d);
					UPDATE accounts SET balance = balance + 1 WHERE id = %[2]d; SELECT pg_sleep(0.001); INSERT INTO entries VALUES (%[2]d)`, level, account))
				staying := cell == 0 && account%10 > 4
				if code := serverError(err).Code; err == nil {
					acknowledged.Add(1)
				} else if code != "40001" && (staying || code != "TC421" && code != "TC503") {
					r.Errorf("deposit to account %d: %v", account, err)
					return
				}
			}
		})
	}
	return func() int64 {
		stopped.Store(true)
		writers.Wait()
		return acknowledged.Load()
	}
}

func moveUnderLoad(r *rig) {
	r.createLedger()
	stop := r.load()
	defer stop()
	for _, cells := range [][2]string{{"a", "b"}, {"b", "a"}} {
		r.beginMove(0, 4, cells[0], cells[1])
		for _, cell := range cells {
			if problems := r.finish(cell, cellcommand.Inspect).Problems; len(problems) > 0 {
				r.Fatal(problems)
			}
		}
		r.copyRows()
		for range 3 {
			if diff := r.compare(); diff != "" {
				r.Fatal(diff)
			}
		}
		began := time.Now()
		r.seal()
		r.openIn(cells[1])
		r.Logf("writes paused for %v", time.Since(began))
		r.endMove()
	}
	r.finish("b", cellcommand.Delete)
	deposits := stop()
	r.client("a").returns(deposits, "SELECT sum(balance)::bigint FROM accounts")
	r.client("a").returns(deposits, "SELECT count(*) FROM entries")
	r.client("b").returns(0, "SELECT (SELECT count(*) FROM accounts) + (SELECT count(*) FROM entries)")
}
