package apps

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

const (
	verifyPollInterval = time.Second
	// verifyTimeout limits how long the hub may ignore a request or be unreachable.
	verifyTimeout = time.Minute
)

const verifyHelp = `Compare the table contents of an application's replicas with their primaries.

The hub compares PostgreSQL, MariaDB, MySQL and etcd datasets while clients keep writing. Progress goes to
standard error. The verification continues if this command is interrupted.

A replica that differs is not promoted. The report names the table, the first differing key,
and the command that re-clones the replica. For etcd it names up to ten keys.

Exit codes: 0 every replica is equal, 2 a replica differs, 4 no difference was found but some
data was not compared, 1 the verification could not be requested.`

func NewVerifyCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	var last, cancel bool
	c := &cobra.Command{
		Use:   "verify NAMESPACE/APP",
		Short: "Compare the table contents of an application's replicas with their primaries",
		Long:  verifyHelp,
		Example: `  tripodctl verify pay/ledger
  tripodctl verify pay/ledger --last`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Application),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := hubconn.ApplicationName(args); err != nil {
				return err
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			v := verifier{api: api, notes: cmd.ErrOrStderr()}
			datasets, err := v.datasetsOf(cmd.Context(), args[0])
			switch {
			case err != nil:
				return err
			case cancel:
				return v.run(cmd.Context(), datasets, v1alpha1.VerifyCancelPrefix+rand.Text())
			case !last:
				if err := v.run(cmd.Context(), datasets, rand.Text()); err != nil {
					return err
				}
			}
			return printVerifications(cmd.OutOrStdout(), v.notes, datasets, format, last)
		},
	}
	c.Flags().BoolVar(&last, "last", false, "show the last results, and start no verification")
	c.Flags().BoolVar(&cancel, "cancel", false, "cancel the running verification")
	c.MarkFlagsMutuallyExclusive("last", "cancel")
	output.Flag(c, &format, "table", "json")
	return c
}

// verifier requests verifications and follows them.
type verifier struct {
	api   client.Client
	notes io.Writer
}

// datasetsOf returns the application's datasets that can be verified.
func (v verifier) datasetsOf(ctx context.Context, application string) (datasets []*v1alpha1.Dataset, err error) {
	namespace, name, _ := strings.Cut(application, "/")
	var app v1alpha1.Application
	if err := v.api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &app); err != nil {
		return nil, fmt.Errorf("cannot read application %s: %w. Run `tripodctl apps` to list the applications", application, err)
	}
	for _, name := range app.DatasetNames() {
		d := &v1alpha1.Dataset{}
		switch err := v.api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, d); {
		case err != nil:
			return nil, fmt.Errorf("cannot read dataset %s/%s: %w", namespace, name, err)
		case !d.Verifiable():
			fmt.Fprintf(v.notes, "dataset %s is skipped, because driver %s does not support verification of replicas against the primary\n",
				name, d.Spec.Driver)
		case len(d.Spec.Members) < 2:
			fmt.Fprintf(v.notes, "dataset %s is skipped, because it has no replica to compare with the primary\n", name)
		default:
			datasets = append(datasets, d)
		}
	}
	if len(datasets) == 0 {
		return nil, fmt.Errorf("there is nothing to verify, because application %s has no replicated PostgreSQL, MariaDB, MySQL or etcd dataset", application)
	}
	return datasets, nil
}

// run sends a request for every dataset, and updates the datasets until the hub has completed it.
func (v verifier) run(ctx context.Context, datasets []*v1alpha1.Dataset, request string) error {
	for _, d := range datasets {
		patch := client.MergeFrom(d.DeepCopy())
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, v1alpha1.AnnotationVerify, request)
		if err := v.api.Patch(ctx, d, patch); err != nil {
			return fmt.Errorf("cannot send the verification request, which requires permission to change dataset %s/%s: %w", d.Namespace, d.Name, err)
		}
	}
	for _, d := range datasets {
		if err := v.follow(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// follow waits for the dataset's newest request, which may be another user's.
func (v verifier) follow(ctx context.Context, d *v1alpha1.Dataset) error {
	tick := time.NewTicker(verifyPollInterval)
	defer tick.Stop()
	for active, shown := time.Now(), ""; ; {
		current := &v1alpha1.Dataset{}
		err := v.api.Get(ctx, client.ObjectKeyFromObject(d), current)
		status := cmp.Or(current.Status.Verification, &v1alpha1.VerificationStatus{})
		switch {
		case apierrors.IsNotFound(err):
			return fmt.Errorf("the verification has no result, because dataset %s/%s was deleted", d.Namespace, d.Name)
		case status.Phase == v1alpha1.VerificationCompleted && status.Request == current.Annotations[v1alpha1.AnnotationVerify]:
			*d = *current
			return nil
		case status.Phase == v1alpha1.VerificationPending, status.Phase == v1alpha1.VerificationRunning:
			if line := verifyProgress(status); line != shown {
				fmt.Fprintf(v.notes, "%s: %s\n", d.Name, line)
				shown = line
			}
			active = time.Now()
		case time.Since(active) > verifyTimeout && err != nil:
			return fmt.Errorf("%w whether the verification has ended (%w). Repeat the command with --last to see the latest result", exit.ErrUnknown, err)
		case time.Since(active) > verifyTimeout:
			return fmt.Errorf("the hub has not started to verify dataset %s/%s. Run `tripodctl hub status` to check for an unfinished hub upgrade, "+
				"which can block verification", d.Namespace, d.Name)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w the result, because this command stopped waiting. The verification continues in the hub. Use --last to see the result, "+
				"or --cancel to stop the verification", exit.ErrUnknown)
		}
	}
}

func verifyProgress(status *v1alpha1.VerificationStatus) string {
	if status.Phase == v1alpha1.VerificationPending {
		return "the comparison with the primary is queued, waiting for other verifications to finish"
	}
	if p := status.Progress; p != nil && p.Table == "" {
		return fmt.Sprintf("comparing the replica in cluster %s with the primary", p.Cluster)
	} else if p != nil {
		return fmt.Sprintf("comparing the replica in cluster %s with the primary: %d%% done, at table %s", p.Cluster, p.Percent, p.Table)
	}
	return "started"
}

// replicaReport is one row of the report.
type replicaReport struct {
	Dataset string `json:"dataset"`
	v1alpha1.ReplicaVerification
	// Reclone is the command that re-clones a replica that differs.
	Reclone string `json:"reclone,omitempty"`
}

// replicaReports treats a result from before the last verification as missing, unless it shows a
// difference or stale results are requested.
func replicaReports(datasets []*v1alpha1.Dataset, stale bool) (reports []replicaReport) {
	for _, d := range datasets {
		for _, m := range d.Spec.Members {
			r := d.Status.Verification.Replica(m.Cluster)
			switch {
			case m.Cluster == d.Status.Primary:
			case r != nil && r.Result == v1alpha1.VerificationDifferent:
				reports = append(reports, replicaReport{d.Name, *r, "tripodctl approve " + d.RecloneSubject(m.Cluster)})
			case r != nil && (stale || !r.CheckedAt.Before(&d.Status.Verification.StartedAt)):
				reports = append(reports, replicaReport{Dataset: d.Name, ReplicaVerification: *r})
			default:
				reports = append(reports, replicaReport{Dataset: d.Name, ReplicaVerification: v1alpha1.ReplicaVerification{
					Cluster: m.Cluster, Result: v1alpha1.VerificationIncomplete, Message: "the replica has not been verified"}})
			}
		}
	}
	return reports
}

func printVerifications(out, notes io.Writer, datasets []*v1alpha1.Dataset, format string, stale bool) error {
	reports := replicaReports(datasets, stale)
	var rows [][]string
	var different, incomplete error
	for _, r := range reports {
		checked := ""
		if !r.CheckedAt.IsZero() {
			checked = r.CheckedAt.UTC().Format(time.RFC3339)
		}
		rows = append(rows, []string{r.Dataset, r.Cluster, string(r.Result), fmt.Sprint(r.EqualTables), fmt.Sprint(r.EqualRows),
			fmt.Sprint(r.DifferentTables), fmt.Sprint(r.SkippedTables), checked})
		if r.Result == v1alpha1.VerificationDifferent {
			different = exit.ErrNotReady
		} else if r.Result != v1alpha1.VerificationEqual {
			incomplete = fmt.Errorf("%w whether every replica matches the primary, because some data was not compared", exit.ErrUnknown)
		}
	}
	if format == "json" {
		return cmp.Or(output.JSON(out, reports), different, incomplete)
	}
	err := output.Table(out, []string{"DATASET", "REPLICA", "RESULT", "EQUAL-TABLES", "EQUAL-ROWS", "DIFFERENT", "SKIPPED", "CHECKED"}, rows)
	for _, r := range reports {
		r.explain(notes)
	}
	return cmp.Or(err, different, incomplete)
}

func (r replicaReport) explain(notes io.Writer) {
	replica := r.Dataset + " in " + r.Cluster
	for _, f := range r.Differences {
		fmt.Fprintf(notes, "the replica of %s differs from the primary: %s\n", replica, f)
	}
	for _, f := range r.Skipped {
		fmt.Fprintf(notes, "the verification skipped part of the replica of %s: %s\n", replica, f)
	}
	if r.Message != "" {
		fmt.Fprintf(notes, "%s: %s\n", replica, r.Message)
	}
	if r.RecloneApprovedAt != nil {
		fmt.Fprintf(notes, "the replica of %s is being re-cloned; `tripodctl apps` shows the progress\n", replica)
	} else if r.Reclone != "" {
		fmt.Fprintf(notes, "the replica of %s is not a failover target, because its data differs from the primary's. "+
			"To move that data aside and re-clone the replica, run: %s\n", replica, r.Reclone)
	}
}
