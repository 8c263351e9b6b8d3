package restorepoint

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// simulatedCell receives requests late, may lose them or their responses, and ends its pause by its own timer.
type simulatedCell struct {
	mu       sync.Mutex
	random   *rand.Rand
	from, to time.Time
	spooled  bool
}

func (c *simulatedCell) network() (delay time.Duration, lost bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.random.IntN(15) == 0 {
		return time.Duration(c.random.IntN(400)) * time.Millisecond, c.random.IntN(4) == 0
	}
	return time.Duration(1+c.random.IntN(30)) * time.Millisecond, false
}

func (c *simulatedCell) execute(step cellcommand.Step) cellcommand.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch now := time.Now(); step {
	case cellcommand.Pause:
		c.from, c.to = now, now.Add(cellcommand.MaxPause)
	case cellcommand.Resume:
		if !now.Before(c.to) {
			return cellcommand.Response{Outcome: cellcommand.Refused}
		}
		c.to = now
	case cellcommand.SpoolPoint:
		c.spooled = true
	default:
	}
	return cellcommand.Response{Outcome: cellcommand.Done, PausedAt: c.from, PausedFor: c.to.Sub(c.from)}
}

func (c *simulatedCell) send(ctx context.Context, step cellcommand.Step) (cellcommand.Response, error) {
	responses := make(chan cellcommand.Response, 1)
	if delay, lost := c.network(); !lost {
		time.AfterFunc(delay, func() {
			response := c.execute(step)
			if delay, lost := c.network(); !lost {
				time.AfterFunc(delay, func() { responses <- response })
			}
		})
	}
	select {
	case response := <-responses:
		return response, nil
	case <-ctx.Done():
		return cellcommand.Response{}, ctx.Err()
	}
}

func TestAPointIsSpooledOnlyIfAllCellsWerePausedAtOnce(t *testing.T) {
	const seeds = 2000
	recorded := 0
	for seed := range uint64(seeds) {
		synctest.Test(t, func(t *testing.T) {
			cells, point := map[string]*simulatedCell{}, archive.Point{Time: time.Now()}
			for i, name := range []string{"a", "b", "c"} {
				cells[name] = &simulatedCell{random: rand.New(rand.NewPCG(seed, uint64(i)))}
				point.Cells = append(point.Cells, archive.PointCell{Name: name})
			}
			moved := seed%20 == 0
			point, _, err := Recorder{
				Send: func(ctx context.Context, cell string, r cellcommand.Request) (cellcommand.Response, error) {
					return cells[cell].send(ctx, r.Step)
				},
				CheckMap: func(context.Context) error { return map[bool]error{true: errors.New("moved")}[moved] },
			}.Record(t.Context(), point)
			<-time.After(time.Second) // Late requests arrive.
			synctest.Wait()
			if err == nil {
				recorded++
			}
			for _, one := range point.Cells {
				for _, other := range cells {
					c := cells[one.Name]
					if (err == nil || c.spooled) && (moved || !c.from.Before(other.to) || !one.Time.Equal(c.from)) {
						t.Fatalf("seed %d: cell %s has a point at %v, but another cell paused from %v to %v", seed, one.Name, one.Time, other.from, other.to)
					}
				}
			}
		})
	}
	if recorded < seeds/5 || recorded > seeds*9/10 {
		t.Errorf("%d of %d attempts succeeded, so the simulation does not cover both outcomes", recorded, seeds)
	}
}
