// Package everystep plays a job of a controller or a driver once to learn its calls to the
// outside, and then again with each fault at each of these calls. The subject is the real code
// with its real clients. The API servers are in memory, and time is that of testing/synctest.
//
// A call is known by its request and by how often that request was made before, so goroutines
// that ask at the same time do not change which call is struck.
package everystep

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/test/exhaustive"
)

// all has every fault played, which takes minutes. Without it a job gets a sample of them.
var all = exhaustive.Enabled()

const sample = 4

// patience is how long a job may take to come to its end, in the time of the play.
const patience = 30 * time.Minute

type fault string

const (
	fails fault = "fails"
	// The calls of these two take effect.
	unanswered fault = "is not answered"
	dies       fault = "is the last of its process"
	// interrupted is no fault of the call: Play.Meanwhile happens, and the call arrives a second later.
	interrupted fault = "is interrupted"
)

var errStruck = errors.New("the play has struck this call")

type step struct {
	call   string
	nth    int
	writes bool
}

// Play is one run of a job. It has one lock for all that the test models: the test touches
// an API, or state that it shares with one, only in functions that it has given to the Play or the API.
type Play struct {
	// Meanwhile, if the job sets it before its first call, is one more fault: it happens once, before the struck call.
	Meanwhile func()

	t       *testing.T
	running sync.WaitGroup

	mu      sync.Mutex
	at      strike
	struck  bool
	made    map[string]int
	steps   []step
	process *Process
}

type strike struct {
	step
	fault
}

// Run plays job without a fault, and then with each fault at each call. It stops at the first play
// that fails. A sample has the first two calls that begin with one of always: name those at which
// a fault has once found a bug.
func Run(t *testing.T, job func(*testing.T, *Play), always ...string) {
	t.Helper()
	first, plays, struck := play(t, job, strike{}), 0, 0
	strikes := first.strikes()
	for i, s := range strikes {
		named := s.nth <= 2 && slices.ContainsFunc(always, func(call string) bool { return strings.HasPrefix(s.call, call) })
		if !all && !named && (i+1)%max(1, len(strikes)/sample) != 0 {
			continue
		}
		if plays++; play(t, job, s).struck {
			struck++
		}
	}
	if t.Logf("%d calls, %d of %d faults played", len(first.steps), struck, len(strikes)); struck == 0 || all && struck*2 < plays {
		t.Errorf("only %d of %d plays came to their fault: the job makes other calls each time", struck, plays)
	}
}

// Once plays job without a fault.
func Once(t *testing.T, job func(*testing.T, *Play)) { play(t, job, strike{}) }

func (p *Play) strikes() (strikes []strike) {
	for _, at := range p.steps {
		strikes = append(strikes, strike{at, fails}, strike{at, dies})
		if at.writes { // a read that is not answered has failed
			strikes = append(strikes, strike{at, unanswered})
		}
		if p.Meanwhile != nil {
			strikes = append(strikes, strike{at, interrupted})
		}
	}
	return strikes
}

func play(t *testing.T, job func(*testing.T, *Play), at strike) (p *Play) {
	synctest.Test(t, func(t *testing.T) {
		p = &Play{t: t, at: at, made: map[string]int{}}
		t.Cleanup(func() {
			if p.running.Wait(); t.Failed() && at.fault != "" {
				t.Logf("in the play in which call %d of %q %s", at.nth, at.call, at.fault)
			}
		})
		job(t, p)
	})
	return p
}

// Do runs change under the Play's lock.
func (p *Play) Do(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// Every runs tick under the Play's lock until the play ends. It stands for the controllers of a cluster.
func (p *Play) Every(interval time.Duration, tick func()) {
	p.running.Go(func() {
		for p.pause(time.Millisecond); p.pause(interval); { // never at the instant of the subject's own timers
			p.Do(tick)
		}
	})
}

func (p *Play) pause(d time.Duration) bool {
	select {
	case <-p.t.Context().Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Until returns when missing, which runs under the Play's lock, names nothing any more.
func (p *Play) Until(missing func() string) {
	p.t.Helper()
	for began, what := time.Now(), ""; ; p.pause(time.Second) {
		synctest.Wait()
		switch p.Do(func() { what = missing() }); {
		case p.t.Failed():
			p.t.FailNow()
		case what == "":
			return
		case time.Since(began) > patience:
			p.t.Fatalf("after %v: %s", patience, what)
		}
	}
}

// Keep runs a controller until the play ends, and starts it again whenever its process has died.
func (p *Play) Keep(run func(context.Context, *Process)) {
	p.running.Go(func() {
		for again := true; again; again = p.pause(time.Second) {
			process := p.living()
			run(process.life, process)
		}
	})
}

// Ask makes a call of a driver as the hub does: again and again, until it succeeds or its error is one of final.
func (p *Play) Ask(call func(context.Context, *Process) error, final ...error) error {
	p.t.Helper()
	for began := time.Now(); ; p.pause(time.Second) {
		process := p.living()
		ctx, cancel := context.WithTimeout(process.life, time.Minute)
		err := call(ctx, process)
		cancel()
		if process.life.Err() != nil {
			continue // its answer has died with it
		}
		for _, kind := range append(final, nil) {
			if errors.Is(err, kind) {
				return err
			}
		}
		if time.Since(began) > patience {
			p.t.Fatalf("after %v: %v", patience, err)
		}
	}
}

// Process is one life of the subject.
type Process struct {
	play *Play
	life context.Context //nolint:containedctx // it ends with the process
	die  context.CancelFunc
}

func (p *Play) living() *Process {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.process == nil || p.process.life.Err() != nil {
		p.process = &Process{play: p}
		p.process.life, p.process.die = context.WithCancel(p.t.Context())
	}
	return p.process
}

// Call is one call to the outside. Its effect runs under the Play's lock, unless a fault prevents it.
func (process *Process) Call(name string, writes bool, effect func()) error {
	p := process.play
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := process.life.Err(); err != nil {
		return fmt.Errorf("the process is dead: %w", err)
	}
	p.made[name]++
	now := step{name, p.made[name], writes}
	if p.steps = append(p.steps, now); now != p.at.step {
		effect()
		return nil
	}
	switch p.struck = true; p.at.fault {
	case interrupted:
		p.Meanwhile()
		p.mu.Unlock()
		p.pause(time.Second)
		p.mu.Lock()
		effect()
		return nil
	case unanswered:
		effect()
	case dies:
		effect()
		process.die()
	}
	return errStruck
}
