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

	"tripod.dev/tripod/test/multikind/traffic"
	"tripod.dev/tripod/test/multikind/validate"
)

// row is the result of one disaster on one system.
type row struct {
	Bench   string  `json:"bench"`
	System  string  `json:"system"`
	Seconds float64 `json:"secondsWithoutWrites"`
	// Stopped is true when writes had not come back a minute after the fault.
	Stopped      bool `json:"stopped"`
	Acknowledged int  `json:"acknowledged"`
	Lost         int  `json:"acknowledgedAndLost"`
	// PatientLost is the part of Lost whose clients neither cancel nor lower synchronous_commit.
	PatientLost int `json:"lostByPatientClients"`
	Twice       int `json:"doneTwice"`
	TwoWriters  int `json:"momentsWithTwoWriters"`

	// longest is the longest time without an answer to a patient client.
	longest time.Duration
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

// audit compares the journals with the copy that answered last, or with the standby where
// writes have stopped.
func (r *row) audit(ctx context.Context, clients traffic.Config, began, ended int64) error {
	records, err := traffic.ReadJournals(clients.Dir)
	if err != nil {
		return err
	}
	answers, survivor := patientAnswers(records), clients.Copies[1]
	if !r.Stopped {
		survivor = answers[len(answers)-1].Server
	}
	_, r.longest = gaps(answers, began, ended)
	kept, err := validate.ReadCopy(ctx, validate.Endpoint{Name: survivor, Address: survivor}, clients.User, clients.Password, clients.Database)
	if err != nil {
		return err
	}
	kept.Primary = true
	report := validate.Audit(records, []validate.Copy{kept}, clients.Total())
	r.Seconds = float64(withoutWrites(answers, began, ended).Milliseconds()) / 1000
	r.Acknowledged, r.Lost, r.Twice = report.Acknowledged, report.Lost, report.Duplicated
	r.PatientLost = validate.Audit(answers, []validate.Copy{kept}, clients.Total()).Lost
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
