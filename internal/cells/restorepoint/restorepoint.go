// Package restorepoint records a consistent state of all cells of a KeySpace.
//
// Equal times on the cells' clocks could restore a credit without its debit. So every cell pauses its commits, and none
// is told to resume before all have paused. If each then confirms that it was still paused, there was a moment at which
// no cell committed, and a time within each cell's pause restores that moment.
package restorepoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// stepTimeout applies to the steps during which no cell is paused.
const stepTimeout = 5 * time.Second

// Recorder reaches the cells of one KeySpace.
type Recorder struct {
	// Send executes a request in the primary of a cell, and returns when ctx ends.
	Send func(ctx context.Context, cell string, request cellcommand.Request) (cellcommand.Response, error)
	// CheckMap returns an error unless the slot map is still the point's.
	CheckMap func(ctx context.Context) error
}

// Record completes the point with the time of each cell, and hands it to their archivers. It also returns the longest pause.
// After an error, each database ends its pause by itself.
func (r Recorder) Record(ctx context.Context, point archive.Point) (_ archive.Point, pause time.Duration, err error) {
	name := archive.PointName(point.Time)
	step := func(step cellcommand.Step, timeout time.Duration, encoded json.RawMessage) ([]cellcommand.Response, []error) {
		return r.sendAll(ctx, timeout, point.Cells, cellcommand.Request{Step: step, Protocol: cellcommand.Protocol, PointName: name, Point: encoded})
	}
	// No cell pauses while another is unreachable or too old.
	if _, failures := step(cellcommand.PreparePause, stepTimeout, nil); failed(failures) {
		return point, 0, errors.Join(failures...)
	}
	paused, pauseFailures := step(cellcommand.Pause, cellcommand.MaxPause, nil)
	resumed, resumeFailures := step(cellcommand.Resume, stepTimeout, nil)
	if failed(pauseFailures) {
		return point, 0, errors.Join(pauseFailures...)
	} else if failed(resumeFailures) {
		return point, 0, errors.Join(resumeFailures...)
	}
	point.Cells = slices.Clone(point.Cells)
	for i := range point.Cells {
		point.Cells[i].Time, pause = paused[i].PausedAt, max(pause, resumed[i].PausedFor)
	}
	if err := r.CheckMap(ctx); err != nil {
		return point, pause, err
	}
	encoded, err := json.Marshal(point)
	if err != nil {
		return point, pause, err
	}
	// Each copy is valid by itself, but a restore may start from any cell's archive.
	_, failures := step(cellcommand.SpoolPoint, stepTimeout, encoded)
	return point, pause, errors.Join(failures...)
}

func failed(failures []error) bool { return errors.Join(failures...) != nil }

// sendAll sends a request to all cells at once, and returns their results in the same order.
func (r Recorder) sendAll(ctx context.Context, timeout time.Duration, cells []archive.PointCell, request cellcommand.Request) (
	[]cellcommand.Response, []error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	responses, failures := make([]cellcommand.Response, len(cells)), make([]error, len(cells))
	var sending sync.WaitGroup
	for i, cell := range cells {
		sending.Go(func() {
			response, err := r.Send(ctx, cell.Name, request)
			if err == nil && response.Outcome != cellcommand.Done {
				err = errors.New(strings.Join(response.Problems, "; "))
			}
			if responses[i] = response; err != nil {
				failures[i] = fmt.Errorf("step %s failed in cell %s: %w", request.Step, cell.Name, err)
			}
		})
	}
	sending.Wait()
	return responses, failures
}
