package postgresql

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"tripod.dev/tripod/failover/driver"
)

const (
	// paceWindow is over how long a speed is measured.
	paceWindow = 30 * time.Second
	// paceSettles is how long work must lag before its own speed counts. Until then the
	// work may just have arrived.
	paceSettles = 2 * time.Second
	// Speeds in bytes a second that are assumed until then.
	assumedLine, assumedReplay = 1 << 20, 64 << 20
)

// pace estimates when work reaches a goal that moves on. It has no clock.
type pace struct{ samples []sample }

type sample struct {
	at         time.Time
	done, goal int64
}

// left takes a sample and returns the time to its goal, or driver.Never.
func (p *pace) left(now sample, assumed float64) time.Duration {
	p.samples = slices.DeleteFunc(p.samples, func(s sample) bool { return now.at.Sub(s.at) > paceWindow || s.done > now.done })
	p.samples = append(p.samples, now)
	if now.done >= now.goal {
		return 0
	}
	speedSince := func(s sample) float64 { return float64(now.done-s.done) / max(now.at.Sub(s.at).Seconds(), 0.001) }
	unmet := slices.IndexFunc(p.samples, func(s sample) bool { return s.goal > now.done })
	speed := speedSince(p.samples[unmet])
	if now.at.Sub(p.samples[unmet].at) < paceSettles {
		speed = max(assumed, speedSince(p.samples[0]))
	}
	if rest := float64(now.goal - now.done); rest < speed*driver.Never.Seconds() {
		return time.Duration(rest / speed * float64(time.Second))
	}
	return driver.Never
}

func size(bytes int64) string { return humanize.IBytes(uint64(max(0, bytes))) }

func timeLeft(left time.Duration) string {
	if left >= driver.Never {
		return "but is currently making no progress"
	}
	return fmt.Sprintf("about %v left", max(time.Second, left.Round(time.Second)))
}
