package cell

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// Between two scans, the guard waits for at least minScanInterval, and for scanRestFactor times as long as the last one took.
const (
	minScanInterval = 20 * time.Second
	scanRestFactor  = 100
)

// misplacedRows looks for rows of other cells' slots that no move has left here.
type misplacedRows struct {
	scan *task[misplacedResult]
	last misplacedResult
}

type misplacedResult struct {
	findings []cellcommand.Finding
	// empty are the obsolete slots that have no rows which may be deleted without a checksum.
	empty    slots.Set
	nextScan time.Time
}

func misplacedMessage(table string, set slots.Set) string {
	return fmt.Sprintf("table %s has rows that belong to other cells (key slots %s) and may exist nowhere else", table, set)
}

// update starts the next scan when it is due. A scan is valid only for one epoch, because a move brings rows of other slots.
func (m *misplacedRows) update(ctx context.Context, c *command) error {
	s, key := c.state, fmt.Sprint(c.state.Epoch)
	if m.scan.is(key) && !m.scan.finished() {
		return nil
	}
	if m.scan.is(key) && m.scan.err == nil {
		// An older guard did not record that a cleanup had ended, so rows that appear later would count as copies.
		next := s
		if next.Copied = s.copiedWithout(m.scan.value.empty); !reflect.DeepEqual(next.Copied, s.Copied) {
			if err := c.save(ctx, next, func() error { return nil }); err != nil {
				return err
			}
		}
		m.last, s = m.scan.value, next
	}
	m.scan.stop()
	if m.scan = nil; len(s.obsolete()) == 0 {
		m.last = misplacedResult{}
	}
	if len(s.obsolete()) == 0 || c.Move != nil || time.Now().Before(m.last.nextScan) {
		return nil
	}
	all, err := c.openRows(ctx)
	if err != nil {
		return err
	}
	rows := c.takeRows()
	m.scan = startTask(key, rows, func(ctx context.Context) (misplacedResult, error) {
		began := time.Now()
		result, err := findMisplacedRows(ctx, rows, s, all.usable())
		result.nextScan = time.Now().Add(max(minScanInterval, scanRestFactor*time.Since(began)))
		return result, err
	})
	return nil
}

// findMisplacedRows leaves the slots that have a proof to their cleanup.
func findMisplacedRows(ctx context.Context, rows conn, s state, all tables) (result misplacedResult, _ error) {
	result.empty = s.obsolete()
	for _, t := range all {
		heaps, err := t.heaps(ctx, rows)
		if err != nil {
			return result, err
		}
		for _, h := range heaps {
			p, err := readProof(ctx, rows, s, t, h)
			if err != nil {
				return result, err
			}
			suspect := s.obsolete().Without(s.withRelated(p.moved.slots()).Without(p.waived))
			if len(suspect) == 0 {
				continue
			}
			found, err := h.scan(ctx, rows, t.slot(s.Scheme), "0", t.filter(s.Scheme, suspect))
			if err != nil {
				return result, err
			}
			result.empty = result.empty.Without(found.slots())
			if misplaced := found.slots().Without(p.waived); len(misplaced) > 0 {
				result.findings = append(result.findings, cellcommand.Finding{Rule: cellcommand.RuleMisplacedRows, Message: misplacedMessage(h.Name, misplaced)})
			}
		}
	}
	return result, nil
}
