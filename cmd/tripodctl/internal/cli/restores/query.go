package restores

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
)

const (
	cleanupTimeout = time.Minute
	// maxTransactions keeps a list within the part of a container's log that the kubelet retains.
	maxTransactions = 5000
)

var errNoResult = errors.New("the log of the pod that read the archive has no result. Repeat the command")

// query reads the archive in a temporary pod, because only the database's tools can parse it.
func (s *source) query(cmd *cobra.Command, arguments ...string) (_ []restorejob.Report, err error) {
	ctx, plan := cmd.Context(), s.plan
	plan.Name, plan.Query = restore.Name(plan.Job.Archive, rand.Text()), arguments
	if s.direct {
		if err := ensureNamespace(ctx, s.cluster, plan.Namespace); err != nil {
			return nil, err
		}
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Reading the store %s in a temporary pod in cluster %s.\n", plan.Job.Store.Name, s.cluster.Name)
	record, err := s.cluster.Start(ctx, &plan)
	if record.UID != "" {
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
			defer cancel()
			if _, failure := s.cluster.Remove(ctx, record); failure != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %v. Remove the query %s with `tripodctl restore delete`.\n", failure, record.Name)
			}
		}()
	}
	if err != nil {
		return nil, err
	}
	status, err := await(ctx, cmd.ErrOrStderr(), s.cluster, record)
	if err != nil {
		return nil, err
	} else if status.Phase != restore.PhaseSucceeded {
		return nil, fmt.Errorf("the pod that reads the archive %w: %s", errFailed, status.Message)
	}
	return s.cluster.Reports(ctx, record, restore.ContainerFetch, nil)
}

func (s *source) list(cmd *cobra.Command) (archive.Catalog, error) {
	reports, err := s.query(cmd, "list")
	for _, report := range reports {
		if report.Catalog != nil {
			return *report.Catalog, nil
		}
	}
	return archive.Catalog{}, cmp.Or(err, errNoResult)
}

// transactionQuery is the command `restore transactions`.
type transactionQuery struct {
	sourceFlags
	since, until, match, format string
	limit                       int
}

func newTransactionsCommand(conn *hubconn.Connection) *cobra.Command {
	q := &transactionQuery{sourceFlags: sourceFlags{conn: conn}}
	c := &cobra.Command{
		Use: "transactions NAMESPACE/DATASET", Short: "List the archived commits of a period, to find the target of a restore", Args: cobra.ExactArgs(1),
		Example: "  tripodctl restore transactions pay/ledger-db --since 2h --match drop", Annotations: completion.FirstArg(completion.Dataset), RunE: q.run,
	}
	c.Flags().StringVar(&q.since, "since", "1h", "start of the period, as a time with a zone or as a duration before its end")
	c.Flags().StringVar(&q.until, "until", "", "end of the period, as a time with a zone (default: now)")
	c.Flags().StringVar(&q.match, "match", "", "show only transactions whose summary contains this text, such as drop")
	c.Flags().IntVar(&q.limit, "limit", 100, "show at most this number of transactions, counted from the end")
	c.Flags().StringVar(&q.cluster, "cluster", "", "the cluster that reads the archive (default: that of a standby)")
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	q.addTo(c)
	output.Flag(c, &q.format, "table", "json")
	return c
}

func (q *transactionQuery) period() (since, until time.Time, err error) {
	if until, err = parseOptionalTime("until", cmp.Or(q.until, q.asOf, restorejob.FormatTime(time.Now()))); err != nil {
		return since, until, err
	}
	if duration, failure := time.ParseDuration(q.since); failure == nil {
		since = until.Add(-duration)
	} else if since, err = parseOptionalTime("since", q.since); err != nil {
		return since, until, err
	}
	if !since.Before(until) {
		return since, until, errors.New("--since must be earlier than --until")
	}
	return since, until, nil
}

func (q *transactionQuery) run(cmd *cobra.Command, args []string) error {
	if q.limit < 1 || q.limit > maxTransactions {
		return fmt.Errorf("--limit must be between 1 and %d", maxTransactions)
	}
	dataset, err := parseName(args[0])
	if err != nil {
		return err
	}
	since, until, err := q.period()
	if err != nil {
		return err
	}
	s, err := q.open(cmd, dataset, until)
	if errors.As(err, new(*restorejob.OutsideError)) { // The rest of the period may be restorable.
		s, err = q.open(cmd, dataset, time.Time{})
	}
	if err != nil {
		return err
	}
	arguments := []string{"transactions", "--since=" + restorejob.FormatTime(since), "--match=" + q.match, fmt.Sprint("--limit=", q.limit)}
	if q.until != "" {
		arguments = append(arguments, "--until="+restorejob.FormatTime(until))
	}
	reports, err := s.query(cmd, arguments...)
	if err != nil {
		return err
	}
	transactions, rows := []archive.Transaction{}, [][]string{}
	for _, report := range reports {
		if t := report.Transaction; t != nil {
			transactions, rows = append(transactions, *t), append(rows, []string{t.ID, restorejob.FormatTime(t.CommittedAt), t.Summary})
		} else if report.Omitted > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%d earlier transactions are not shown. Use --until, --match or --limit to see them.\n", report.Omitted)
		}
	}
	if q.format == "json" {
		return output.JSON(cmd.OutOrStdout(), transactions)
	}
	return output.Table(cmd.OutOrStdout(), []string{"TRANSACTION", "COMMITTED", "SUMMARY"}, output.PlainRows(rows))
}
