package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// cellWorkers is how many cell commands run at once, so that a rollback does not queue behind steps that are waiting.
const cellWorkers = 8

// Cell executes the commands of a KeySpace in a running primary.
type Cell interface {
	// Do takes and returns JSON. Calls are concurrent with each other and with those of the Engine.
	Do(ctx context.Context, request []byte) ([]byte, error)
}

// cellServer serves cell commands beside the worker, so that they never delay a fence or a promotion.
type cellServer struct{ *Guard }

func (g cellServer) serve(ctx context.Context) {
	var workers sync.WaitGroup
	for range cellWorkers {
		workers.Go(func() {
			for {
				select {
				case j := <-g.cellJobs:
					response, err := g.execute(ctx, j.command)
					result := failed(j.command, err)
					result.Message, result.Cell = printable(result.GetMessage()), response
					j.reply(result)
				case <-ctx.Done():
					return
				}
			}
		})
	}
	workers.Wait()
}

func (g cellServer) execute(ctx context.Context, cmd *agentv1.GuardCommand) ([]byte, error) {
	if err := g.admit(cmd); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(cmd.GetDeadlineMillis())*time.Millisecond, defaultDeadline))
	defer cancel()
	response, err := g.parts.Cell.Do(ctx, cmd.GetCell())
	// An answer is valid only if the database is still the primary that the hub asked.
	if err := cmp.Or(g.admit(cmd), err); err != nil {
		return nil, err
	}
	return response, nil
}

func (g cellServer) admit(cmd *agentv1.GuardCommand) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch memory := g.core.snapshot(); {
	case g.parts.Cell == nil:
		return fmt.Errorf("only a PostgreSQL database can be a cell of a KeySpace: %w", ErrRefused)
	case cmd.GetIncarnation() < memory.Incarnation || cmd.GetEpoch() < memory.Epoch:
		return fmt.Errorf("%w. The request predates a hub recovery or a change of primary", ErrOlder)
	case cmd.GetIncarnation() > memory.Incarnation:
		// Until then, the guard would still accept commands of the former hub after the restored hub has read the map.
		return errors.New("the recently recovered hub has not yet confirmed that this database is still the primary")
	case g.core.Mode() != primary || memory.Held != cmd.GetEpoch():
		return errors.New("the database is not running as the primary")
	}
	return nil
}
