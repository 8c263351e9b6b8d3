package traffic

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"
)

// habit is how a client treats its transactions. Each is what some driver, framework
// or person does every day.
type habit interface {
	// begin is what the client does before it moves money.
	begin(ctx context.Context, tx transaction) error
	// commit ends the transaction. No error means: the client was told that it is done.
	commit(ctx context.Context, tx transaction) error
}

// habits are all but patience, by the words that name the clients.
var habits = []struct {
	name string
	of   func(*rand.Rand) habit
}{
	{"leaving", func(r *rand.Rand) habit { return leaving{random: r} }},
	{"cancelling", func(r *rand.Rand) habit { return cancelling{random: r} }},
	{"careless", func(*rand.Rand) habit { return careless{} }},
	{"dropping", func(r *rand.Rand) habit { return dropping{random: r} }},
	{"limited", func(*rand.Rand) habit { return limited{} }},
	{"slow", func(r *rand.Rand) habit { return slow{random: r} }},
}

// Impatient reports whether the record's client abandons a commit within a second. Such clients
// provoke faults for the audit, and would make an outage look shorter than users see it.
func (r Record) Impatient() bool {
	return strings.Contains(r.ID, "-leaving-") || strings.Contains(r.ID, "-dropping-")
}

// patient waits for the answer as long as an attempt may take.
type patient struct{}

func (patient) begin(context.Context, transaction) error         { return nil }
func (patient) commit(ctx context.Context, tx transaction) error { return tx.commit(ctx) }

// patience is how long a client waits that has little of it: mostly longer than a
// commit takes while all is well.
func patience(random *rand.Rand) time.Duration {
	return time.Duration(random.Int64N(int64(800 * time.Millisecond)))
}

// leaving has a context that ends: its driver sends a cancel request and hangs up.
type leaving struct {
	patient
	random *rand.Rand
}

func (l leaving) commit(ctx context.Context, tx transaction) error {
	ctx, cancel := context.WithTimeout(ctx, patience(l.random))
	defer cancel()
	return tx.commit(ctx)
}

// cancelling sends a cancel request, as psql does at Ctrl-C and JDBC at a query
// time-out, and believes the answer.
type cancelling struct {
	patient
	random *rand.Rand
}

func (c cancelling) commit(ctx context.Context, tx transaction) error {
	asked := make(chan struct{})
	cancel := time.AfterFunc(patience(c.random), func() {
		defer close(asked)
		tx.cancel(ctx)
	})
	err := tx.commit(ctx)
	if !cancel.Stop() {
		<-asked // or it would meet the next statement
	}
	return err
}

// careless has read that synchronous_commit is slow.
type careless struct{ patient }

func (careless) begin(ctx context.Context, tx transaction) error { return tx.hurry(ctx) }

// dropping loses its connection without a word, as a process does that is killed.
type dropping struct {
	patient
	random *rand.Rand
}

func (d dropping) commit(ctx context.Context, tx transaction) error {
	drop := time.AfterFunc(patience(d.random), tx.drop)
	defer drop.Stop()
	return tx.commit(ctx)
}

// limited has a statement_timeout. It ends a statement that waits for a lock, and no
// commit.
type limited struct{ patient }

func (limited) begin(ctx context.Context, tx transaction) error { return tx.limit(ctx) }

// slow reads first and thinks, with its transaction open.
type slow struct {
	patient
	random *rand.Rand
}

func (s slow) begin(ctx context.Context, tx transaction) error {
	if err := tx.look(ctx); err != nil {
		return err
	}
	thinking := time.NewTimer(patience(s.random))
	defer thinking.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-thinking.C:
		return nil
	}
}
