package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func NewBackupsCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "backups [NAMESPACE/APPLICATION]",
		Short: "Show the age of the latest verified backups, or list an application's backups",
		Long: `Show the age of the latest verified backups, or list an application's backups.

A backup counts as good after Tripod has restored it in another cluster and it has passed its
check. It is listed as TargetNotReady while a cluster lacks something that its restore needs.
For a continuous archive, the command lists the periods that each store can restore.
Exit code 2 means that a condition of a BackupPolicy, such as Fresh, Stored or Restorable, is not True.`,
		Example: `  tripodctl backups
  tripodctl backups files/archive`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: completion.FirstArg(completion.Application),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			policies, err := policiesOf(cmd.Context(), api, args)
			if err != nil {
				return err
			}
			if format == "json" {
				// The exit code is the same as with the table.
				return cmp.Or(output.JSON(cmd.OutOrStdout(), policies), printBackups(io.Discard, policies, false, time.Now()))
			}
			return printBackups(cmd.OutOrStdout(), policies, len(args) > 0, time.Now())
		},
	}
	output.WatchedListFlags(c, &format, func(ctx context.Context, args []string) (watch.Interface, error) {
		namespace, _, _ := strings.Cut(strings.Join(args, ""), "/")
		return conn.Watch(ctx, &v1alpha1.BackupPolicyList{}, client.InNamespace(namespace))
	}, "table", "json")
	return c
}

// policiesOf returns the backup policies of the application in args, or all of them.
func policiesOf(ctx context.Context, api client.Client, args []string) ([]v1alpha1.BackupPolicy, error) {
	if _, err := hubconn.ApplicationName(args); err != nil {
		return nil, err
	}
	namespace, name, one := strings.Cut(strings.Join(args, ""), "/")
	var list v1alpha1.BackupPolicyList
	if err := api.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("cannot list the backup policies: %w", err)
	}
	policies := slices.DeleteFunc(list.Items, func(p v1alpha1.BackupPolicy) bool { return one && p.Spec.Application != name })
	if one && len(policies) == 0 {
		return nil, fmt.Errorf("application %s has no BackupPolicy. Create one, or run `tripodctl backups` to list the existing policies", args[0])
	}
	return policies, nil
}

func printBackups(w io.Writer, policies []v1alpha1.BackupPolicy, each bool, now time.Time) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	var faults []string
	fmt.Fprintln(table, "APPLICATION\tPOLICY\tLAST GOOD\tALLOWED\tSTORES")
	for _, p := range policies {
		age := "none"
		if last := p.Status.LastGood; last != nil {
			age = duration.HumanDuration(now.Sub(last.Time)) + " ago"
		}
		allowed := duration.HumanDuration(p.Spec.MaxAge())
		if p.IsContinuous() {
			allowed = duration.HumanDuration(p.Spec.Continuous.MaxLag()) + " lag"
		}
		fmt.Fprintf(table, "%s/%s\t%s\t%s\t%s\t%s\n", p.Namespace, p.Spec.Application, p.Name, age, allowed, strings.Join(p.Spec.Stores, ","))
		for _, c := range p.Status.Conditions {
			if c.Status != metav1.ConditionTrue {
				faults = append(faults, fmt.Sprintf("backup policy %s/%s has the condition %s=%s: %s",
					p.Namespace, p.Name, c.Type, c.Status, output.OneLine(c.Message)))
			}
		}
	}
	if each && slices.ContainsFunc(policies, func(p v1alpha1.BackupPolicy) bool { return p.IsContinuous() }) {
		printArchives(table, policies)
	}
	if each && slices.ContainsFunc(policies, func(p v1alpha1.BackupPolicy) bool { return !p.IsContinuous() }) {
		fmt.Fprintln(table, "\nBACKUP\tPHASE\tBEGUN (UTC)\tEXPIRES IN\tTAKEN IN\tSTORE\tCHECKED IN\tMESSAGE")
		for _, p := range policies {
			for _, b := range slices.Backward(p.Status.Backups) {
				expires := "retained"
				if b.ExpiresAt.After(now) {
					expires = duration.HumanDuration(b.ExpiresAt.Sub(now))
				}
				phase, message := displayedPhase(&p.Status, &b)
				fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", b.Name, phase, b.StartedAt.UTC().Format(time.DateTime),
					expires, b.Cluster, b.Store, cmp.Or(b.CheckedIn, "-"), output.OneLine(message))
			}
		}
	}
	for _, p := range policies {
		if each && p.Status.HookWarning != "" {
			fmt.Fprintf(table, "\nwarning: in backups of policy %s, %s\n", p.Name, output.OneLine(p.Status.HookWarning))
		}
	}
	if err := table.Flush(); err != nil || len(faults) == 0 {
		return err
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(faults, "\n"))
	return exit.ErrNotReady
}

// displayedPhase does not call a backup Good while a cluster fails its requirements. The message then names these clusters.
func displayedPhase(status *v1alpha1.BackupPolicyStatus, b *v1alpha1.Backup) (phase, message string) {
	clusters := sets.New[string]()
	for _, r := range status.Requirements {
		for cluster, problem := range r.Targets {
			if problem != "" && r.AppliesTo(b) {
				clusters.Insert(cluster)
			}
		}
	}
	if b.Phase != v1alpha1.BackupGood || clusters.Len() == 0 {
		return string(b.Phase), b.Message
	}
	message = "the data has passed its check, but a restore would be incomplete in " + strings.Join(sets.List(clusters), ", ")
	return "TargetNotReady", strings.TrimSuffix(message+"; "+b.Message, "; ")
}

func NewBackupCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:   "backup NAMESPACE/APPLICATION",
		Short: "Start a backup of an application now",
		Long: `Start a backup of an application now.

The application is backed up to each of its stores, in addition to its scheduled backups. These
backups have the retention of the policy's first schedule. The command does not wait. Use
"tripodctl backups" to see the progress.`,
		Example:     "  tripodctl backup files/archive",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Application),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			policies, err := policiesOf(cmd.Context(), api, args)
			for i := range policies {
				p, before := &policies[i], policies[i].DeepCopy()
				metav1.SetMetaDataAnnotation(&p.ObjectMeta, v1alpha1.AnnotationBackupRequest, time.Now().UTC().Format(time.RFC3339Nano))
				if err := api.Patch(cmd.Context(), p, client.MergeFrom(before)); err != nil {
					return fmt.Errorf("cannot request a backup from BackupPolicy %s: %w", p.Name, err)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "requested a backup from policy %s; to see its progress: tripodctl backups %s\n", p.Name, args[0])
			}
			return err
		},
	}
}
