package delay

import (
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/cgroup"
)

// Run delays the queued packets of its network namespace. It returns only with an error.
// It waits in ppoll on its own thread, because Go's timers are up to a millisecond late,
// which is the whole one-way delay within a city.
func Run() error {
	runtime.LockOSThread()
	if err := useRealTimePriority(); err != nil {
		slog.Warn("real-time priority is unavailable, so CPU load adds to the delays", "error", err)
		// Only real-time threads are exempt from the node's timer slack.
		if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
			return err
		}
	}
	q, err := openQueue()
	if err != nil {
		return err
	}
	defer q.close()
	held := schedule{}
	for {
		packets, err := q.receive(held.nextDue())
		if err != nil {
			return err
		}
		now := time.Now()
		for _, p := range packets {
			held.add(p, now)
		}
		for _, id := range held.takeDue(now) {
			if err := q.accept(id); err != nil {
				return err
			}
		}
	}
}

// useRealTimePriority lets the calling thread preempt the lab's other processes, because a real
// link does not slow down when a server is busy. On cgroup v1 only the root CPU group has a real-time
// budget. The thread stays in the node's other cgroups, so a power cut still kills it.
func useRealTimePriority() error {
	if !cgroup.Unified() {
		if err := os.WriteFile("/sys/fs/cgroup/cpu/tasks", []byte("0"), 0o644); err != nil {
			return err
		}
	}
	return unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
}

// schedule is one FIFO of held packets per source. Jitter therefore never reorders a link's
// packets, which TCP would take for loss, and a slow link does not hold up a fast one.
type schedule map[netip.Addr][]heldPacket

type heldPacket struct {
	id  uint32
	due time.Time
}

func (s schedule) add(p packet, now time.Time) {
	latency := decodeMark(p.mark)
	oneWay := (latency.RoundTrip - latency.Jitter + rand.N(2*latency.Jitter+1)) / 2
	s[p.source] = append(s[p.source], heldPacket{id: p.id, due: now.Add(oneWay)})
}

// nextDue returns the zero time if no packet is held.
func (s schedule) nextDue() (next time.Time) {
	for _, fifo := range s {
		if len(fifo) > 0 && (next.IsZero() || fifo[0].due.Before(next)) {
			next = fifo[0].due
		}
	}
	return next
}

func (s schedule) takeDue(now time.Time) (ids []uint32) {
	for source, fifo := range s {
		for ; len(fifo) > 0 && !fifo[0].due.After(now); fifo = fifo[1:] {
			ids = append(ids, fifo[0].id)
		}
		s[source] = fifo
	}
	return ids
}
