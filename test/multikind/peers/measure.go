package peers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/traffic"
	"tripod.dev/tripod/test/multikind/validate"
)

// disasterResult is the result of one disaster on one system.
type disasterResult struct {
	// withoutWrites sums the outages of the patient clients.
	withoutWrites time.Duration
	// stopped is true if writes had not resumed a minute after the fault.
	stopped bool
	audit   validate.Report
	// patientLost counts the lost transfers of clients that neither cancel nor lower synchronous_commit.
	patientLost int
	twoWriters  int
}

func (r disasterResult) rows(name string) []report.Row {
	pause := report.Row{Bench: name + "/without-writes", Ours: r.withoutWrites.Seconds(), Unit: "s", Better: report.Lower}
	if r.stopped {
		pause.Counts = map[string]int{"unrecovered": 1}
	}
	return []report.Row{pause,
		{Bench: name + "/lost", Ours: float64(r.audit.Lost), Unit: "transfers", Better: report.Lower, Goal: new(0.0),
			Counts: map[string]int{"acknowledged": r.audit.Acknowledged, "duplicated": r.audit.Duplicated, "lostByPatientClients": r.patientLost}},
		{Bench: name + "/two-writers", Ours: float64(r.twoWriters), Unit: "probes", Better: report.Lower, Goal: new(0.0)},
	}
}

// patientAnswers are the acknowledgements to patient clients, oldest first. Other clients
// are answered by a primary that has lost its standby, too.
func patientAnswers(records []traffic.Record) []traffic.Record {
	answers := slices.DeleteFunc(slices.Clone(records), func(r traffic.Record) bool {
		return r.Event != traffic.Acknowledged || !strings.Contains(r.ID, "-patient-")
	})
	slices.SortFunc(answers, func(a, b traffic.Record) int { return cmp.Compare(a.Monotonic, b.Monotonic) })
	return answers
}

// resumes is true when a patient client is answered again within a minute.
func resumes(ctx context.Context, journals string) bool {
	since := traffic.Monotonic() + int64(time.Second) // later than any answer that is under way
	return retry(ctx, time.Minute, func(context.Context) error {
		records, err := traffic.ReadJournals(journals)
		if slices.ContainsFunc(patientAnswers(records), func(r traffic.Record) bool { return r.Monotonic > since }) {
			return nil
		}
		return errors.Join(err, errors.New("no write is acknowledged"))
	}) == nil
}

// withoutWrites sums the gaps of a second or more between answers. Without such a gap it
// is the longest one.
func withoutWrites(answers []traffic.Record, began, ended int64) time.Duration {
	sum, longest := gaps(answers, began, ended)
	return max(sum, longest)
}

func gaps(answers []traffic.Record, began, ended int64) (sum, longest time.Duration) {
	last := began
	for _, r := range append(slices.Clone(answers), traffic.Record{Monotonic: ended}) {
		at := min(max(r.Monotonic, began), ended)
		gap := time.Duration(at - last)
		if last, longest = at, max(longest, gap); gap >= time.Second {
			sum += gap
		}
	}
	return sum, longest
}

// read compares the journals with the copy that answered last, or with the standby where
// writes have stopped.
func (r *disasterResult) read(ctx context.Context, clients traffic.Config, began, ended int64) error {
	records, err := traffic.ReadJournals(clients.Dir)
	if err != nil {
		return err
	}
	answers, survivor := patientAnswers(records), clients.Copies[1]
	if !r.stopped {
		survivor = answers[len(answers)-1].Server
	}
	kept, err := validate.ReadCopy(ctx, validate.Endpoint{Name: survivor, Address: survivor}, clients.User, clients.Password, clients.Database)
	if err != nil {
		return err
	}
	kept.Primary = true
	r.audit = validate.Audit(records, []validate.Copy{kept}, clients.Total())
	r.withoutWrites = withoutWrites(answers, began, ended)
	r.patientLost = validate.Audit(answers, []validate.Copy{kept}, clients.Total()).Lost
	return nil
}

// countTwoWriters offers both copies a write that waits for no standby, five times a
// second until ctx ends, and counts the rounds in which both acknowledged it.
func countTwoWriters(ctx context.Context, copies []string) (moments int) {
	conns := make([]*pgx.Conn, len(copies))
	for ; ctx.Err() == nil; pass(ctx, 200*time.Millisecond) {
		round, cancel := context.WithTimeout(ctx, time.Second)
		var writes errgroup.Group
		for n, endpoint := range copies {
			writes.Go(func() (err error) {
				if conns[n] == nil || conns[n].IsClosed() {
					conns[n], err = dial(round, endpoint)
					return errors.Join(err, errors.New("both writes of a round must begin together"))
				}
				_, err = conns[n].Exec(round, "SET synchronous_commit = local; INSERT INTO requests VALUES (gen_random_uuid())")
				return err
			})
		}
		if writes.Wait() == nil {
			moments++
		}
		cancel()
	}
	for _, conn := range conns {
		if conn != nil {
			_ = conn.Close(ctx)
		}
	}
	return moments
}
