package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// prepareTimeout bounds the time between PREPARE and IMPORT, during which replay may be paused.
	prepareTimeout = 5 * time.Second
	// snapshotIdleTimeout releases the snapshot of a hub that has stopped sending requests.
	snapshotIdleTimeout = 45 * time.Second
	tablesPerPage       = 2000
	maxVerifyText       = 256
)

// Verifier reads a running database for a comparison with another copy. Its methods and those of
// its snapshots are called one at a time, concurrently with the Engine's.
type Verifier interface {
	// Databases lists the databases that hold user tables.
	Databases(ctx context.Context) ([]string, error)
	// Tables lists the replicated user tables of a database.
	Tables(ctx context.Context, database string) ([]*agentv1.VerifyTable, error)
	// Export opens a snapshot on a primary and returns its position.
	Export(ctx context.Context, database string) (Snapshot, []byte, error)
	// Prepare makes a replica able to import a position that is exported after Prepare returns.
	// The Verifier calls release when it needs the caller to close the result early.
	Prepare(ctx context.Context, database string, release func()) (PreparedSnapshot, error)
}

// Snapshot is a read-only transaction.
type Snapshot interface {
	// Read returns one chunk of a table. Equal contents give equal chunks on every copy.
	Read(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error)
	// Close ends the transaction and resumes replay if it is paused.
	Close()
}

// PreparedSnapshot is a replica's snapshot. It can be read after Import has succeeded.
type PreparedSnapshot interface {
	Snapshot
	// Import waits until the replica can show exactly the transactions of the primary's position.
	Import(ctx context.Context, position []byte) error
}

// verification is the one goroutine that serves verify commands. It owns the open snapshot.
type verification struct {
	*Guard
	id       string
	snapshot Snapshot
	// prepared is set between PREPARE and IMPORT.
	prepared PreparedSnapshot
	// released is closed when another command needs the snapshot to end.
	released <-chan struct{}
	// objects holds the pages of a LIST_OBJECTS that have not been requested yet.
	objects objectPages
}

func (v *verification) serve(ctx context.Context) {
	defer v.closeSnapshot()
	for {
		timeout := snapshotIdleTimeout
		if v.prepared != nil {
			timeout = prepareTimeout
		}
		select {
		case j := <-v.verifyJobs:
			j.reply(v.answer(ctx, j.command))
		case <-v.released:
			v.closeSnapshot()
		case <-time.After(timeout):
			v.closeSnapshot()
		case <-ctx.Done():
			return
		}
	}
}

func (v *verification) closeSnapshot() {
	if v.released == nil {
		return
	}
	if v.snapshot != nil {
		v.snapshot.Close()
	}
	v.id, v.snapshot, v.prepared, v.released = "", nil, nil, nil
	v.set(func() {
		v.cancelVerify()
		v.cancelVerify = nil
	})
	v.notify()
}

func (v *verification) answer(ctx context.Context, cmd *agentv1.GuardCommand) *agentv1.GuardResult {
	response := &agentv1.VerifyResponse{Scope: v.scope()}
	err := v.admit(cmd, response)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(time.Duration(cmd.GetDeadlineMillis())*time.Millisecond, defaultDeadline))
		defer cancel()
		err = v.step(ctx, cmd.GetVerify(), response)
	}
	result := failed(cmd, err)
	if result.Message = printable(result.GetMessage()); err == nil {
		result.Verify = response
	}
	return result
}

// admit rejects a request from another epoch, and one that does not fit the database's role.
func (v *verification) admit(cmd *agentv1.GuardCommand, response *agentv1.VerifyResponse) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	memory, mode := v.core.snapshot(), v.core.Mode()
	response.CopyId = memory.CopyID
	switch step := cmd.GetVerify().GetStep(); {
	case v.parts.Verifier == nil:
		return fmt.Errorf("verification is not supported for this database: %w", ErrRefused)
	case step == agentv1.VerifyStep_VERIFY_STEP_CLOSE:
		return nil
	case cmd.GetIncarnation() < memory.Incarnation || cmd.GetEpoch() < memory.Epoch:
		return fmt.Errorf("the primary changed while its data was being compared with the replicas: %w", ErrOlder)
	case step == agentv1.VerifyStep_VERIFY_STEP_EXPORT && (mode != primary || memory.Held != cmd.GetEpoch()):
		return errors.New("the database is not running as the primary")
	case step == agentv1.VerifyStep_VERIFY_STEP_PREPARE && (mode != replica || memory.Epoch != cmd.GetEpoch()):
		return errors.New("the database is not running as a replica of the current primary")
	}
	return nil
}

func (v *verification) step(ctx context.Context, r *agentv1.VerifyRequest, response *agentv1.VerifyResponse) (err error) {
	switch r.GetStep() {
	case agentv1.VerifyStep_VERIFY_STEP_LIST_DATABASES:
		response.Databases, err = v.parts.Verifier.Databases(ctx)
		return err
	case agentv1.VerifyStep_VERIFY_STEP_LIST_TABLES:
		tables, err := v.parts.Verifier.Tables(ctx, r.GetDatabase())
		response.Tables, response.More = pageAfter(tables, r.GetTable())
		return err
	case agentv1.VerifyStep_VERIFY_STEP_LIST_OBJECTS:
		return v.listObjects(ctx, r, response)
	case agentv1.VerifyStep_VERIFY_STEP_CLOSE:
		if r.GetSnapshot() == v.id {
			v.closeSnapshot()
		}
		return nil
	case agentv1.VerifyStep_VERIFY_STEP_EXPORT, agentv1.VerifyStep_VERIFY_STEP_PREPARE:
		if err := v.reserve(r.GetSnapshot()); err != nil {
			return err
		}
	}
	if v.released == nil || r.GetSnapshot() != v.id {
		return errors.New("the database snapshot was released early. Run tripodctl verify again")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func(released <-chan struct{}) {
		select {
		case <-released:
			cancel()
		case <-ctx.Done():
		}
	}(v.released)
	if err = v.useSnapshot(ctx, r, response); err != nil {
		v.closeSnapshot()
	}
	return err
}

// reserve registers a new snapshot, so that a command that starts later releases it.
func (v *verification) reserve(id string) error {
	v.closeSnapshot()
	defer v.notify()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.busy != "" {
		return fmt.Errorf("the database is busy with another operation (%s). Run tripodctl verify again", v.busy)
	}
	lifetime, cancel := context.WithCancel(context.Background())
	v.id, v.released, v.cancelVerify = id, lifetime.Done(), cancel
	return nil
}

func (v *verification) useSnapshot(ctx context.Context, r *agentv1.VerifyRequest, response *agentv1.VerifyResponse) (err error) {
	switch step := r.GetStep(); {
	case step == agentv1.VerifyStep_VERIFY_STEP_EXPORT:
		v.snapshot, response.Position, err = v.parts.Verifier.Export(ctx, r.GetDatabase())
	case step == agentv1.VerifyStep_VERIFY_STEP_PREPARE:
		v.prepared, err = v.parts.Verifier.Prepare(ctx, r.GetDatabase(), v.cancelVerify)
		v.snapshot = v.prepared
	case step == agentv1.VerifyStep_VERIFY_STEP_IMPORT && v.prepared != nil:
		err = v.prepared.Import(ctx, r.GetPosition())
		v.prepared = nil
	case step == agentv1.VerifyStep_VERIFY_STEP_READ && v.prepared == nil && r.GetLimit() > 0:
		if response.Chunk, err = v.snapshot.Read(ctx, r); err == nil {
			response.Chunk.LastKey, response.Chunk.Reason = printable(response.Chunk.GetLastKey()), printable(response.Chunk.GetReason())
		}
	default:
		err = fmt.Errorf("tripod-guard received step %v of the data comparison out of order, or is too old to support that step: %w", step, ErrRefused)
	}
	return err
}

func pageAfter(tables []*agentv1.VerifyTable, after *agentv1.VerifyTable) (page []*agentv1.VerifyTable, more bool) {
	order := func(a, b *agentv1.VerifyTable) int {
		return cmp.Or(cmp.Compare(a.GetSchema(), b.GetSchema()), cmp.Compare(a.GetName(), b.GetName()))
	}
	tables = slices.DeleteFunc(tables, func(t *agentv1.VerifyTable) bool { return order(t, after) <= 0 })
	slices.SortFunc(tables, order)
	return tables[:min(len(tables), tablesPerPage)], len(tables) > tablesPerPage
}

// printable bounds text that comes from the database. Invalid UTF-8 cannot be sent, and control
// characters would reach the operator's terminal.
func printable(text string) string {
	if len(text) > maxVerifyText {
		text = text[:maxVerifyText] + "..."
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
}
