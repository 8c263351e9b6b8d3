package verify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const closeTimeout = 5 * time.Second

var (
	errRecloned   = fmt.Errorf("the replica was re-cloned during the verification: %w", ErrRefused)
	errDowngraded = fmt.Errorf("tripod-guard was downgraded during the verification: %w", ErrRefused)
)

// pair holds one snapshot open on both copies.
type pair struct {
	primary, replica Copy
	// snapshot is empty while none is open.
	snapshot, database string
	opened             time.Time
	// copyID is the replica's, and is valid once opened is set.
	copyID string
	// position replaces the snapshot for copies that can read past revisions.
	position []byte
	// scope is the widest scope that both guards support.
	scope agentv1.VerifyScope
	// busy is the time that the databases have worked since the last pause.
	busy time.Duration
}

// open replaces the snapshot. The replica prepares first, so that it is not past the primary's position.
func (p *pair) open(ctx context.Context, database string) (err error) {
	p.close(ctx)
	p.snapshot, p.database = rand.Text(), database
	defer func() {
		if err != nil {
			p.close(ctx)
		}
	}()
	request := func(step agentv1.VerifyStep, position []byte) *agentv1.VerifyRequest {
		return &agentv1.VerifyRequest{Step: step, Snapshot: p.snapshot, Database: database, Position: position}
	}
	prepared, err := p.replica(ctx, request(agentv1.VerifyStep_VERIFY_STEP_PREPARE, nil))
	if err != nil {
		return err
	}
	if !p.opened.IsZero() && prepared.GetCopyId() != p.copyID {
		return errRecloned
	}
	began := time.Now()
	exported, err := p.primary(ctx, request(agentv1.VerifyStep_VERIFY_STEP_EXPORT, nil))
	if err != nil {
		return err
	}
	p.busy += time.Since(began)
	if min(prepared.GetScope(), exported.GetScope()) < p.scope {
		return errDowngraded
	}
	if _, err := p.replica(ctx, request(agentv1.VerifyStep_VERIFY_STEP_IMPORT, exported.GetPosition())); err != nil {
		return err
	}
	p.opened, p.copyID = time.Now(), prepared.GetCopyId()
	return nil
}

// close releases the replica's snapshot first, because the primary's protects its rows from vacuum.
func (p *pair) close(ctx context.Context) {
	if p.snapshot == "" {
		return
	}
	for _, side := range []Copy{p.replica, p.primary} {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		// A guard that does not get this request releases the snapshot after a timeout.
		_, _ = side(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_CLOSE, Snapshot: p.snapshot})
		cancel()
	}
	p.snapshot = ""
}

// chunks are the same part of a table on both copies.
type chunks struct{ primary, replica *agentv1.VerifyChunk }

func (p *pair) read(ctx context.Context, t table, cursor []byte, limit int64, strict bool) (chunks, error) {
	began := time.Now()
	defer func() { p.busy += time.Since(began) }()
	var responses [2]*agentv1.VerifyResponse
	var failures [2]error
	var reads sync.WaitGroup
	for i, side := range []Copy{p.primary, p.replica} {
		reads.Go(func() {
			responses[i], failures[i] = side(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_READ,
				Snapshot: p.snapshot, Position: p.position, Table: t.VerifyTable, Cursor: cursor, Limit: limit, Strict: strict, Scope: p.scope})
		})
	}
	reads.Wait()
	return chunks{responses[0].GetChunk(), responses[1].GetChunk()}, errors.Join(failures[:]...)
}

func (c chunks) either(state agentv1.ChunkState) bool {
	return c.primary.GetState() == state || c.replica.GetState() == state
}

func (c chunks) both(state agentv1.ChunkState) bool {
	return c.primary.GetState() == state && c.replica.GetState() == state
}

// comparable is true when the chunks differ in their rows at most.
func (c chunks) comparable() bool {
	return c.both(agentv1.ChunkState_CHUNK_STATE_READ) && c.primary.GetDefinition() == c.replica.GetDefinition()
}

func (c chunks) equal() bool {
	return c.both(agentv1.ChunkState_CHUNK_STATE_ABSENT) ||
		c.comparable() && c.primary.GetRows() == c.replica.GetRows() && c.primary.GetChecksum() == c.replica.GetChecksum()
}

func (c chunks) last() bool {
	return c.both(agentv1.ChunkState_CHUNK_STATE_ABSENT) || c.primary.GetLast() && c.replica.GetLast()
}
