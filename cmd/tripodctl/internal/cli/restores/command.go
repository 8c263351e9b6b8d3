// Package restores restores a database from its continuous archive, beside the original.
package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
)

const help = `Restore a database to a point in time, or restore a Velero backup.

With --at, --before-transaction, --before-release or --latest, the argument is NAMESPACE/DATASET. The
database is restored from its continuous archive into a new pod and volume, beside the original, which
is not changed. The command uses your permissions in the cluster. If it is interrupted, repeat it. With
--store-file, --key-file and --context, it needs no hub. The rest of this text describes --from.

`

var (
	targetFlags  = []string{"at", "before-transaction", "before-release", "latest"}
	archiveFlags = []string{"store", "image", "store-file", "key-file", "as-of", "uid", "storage-class", "size", "all-cells"}
	// runFlags belong to the restore of a Velero backup.
	runFlags = []string{"from", "plan", "key", "reason", "change", "break-glass", "until-asked"}
)

// request is a restore to a point in time.
type request struct {
	sourceFlags
	at, transaction, release, storageClass, size string
	latest, allCells                             bool
}

// Extend adds point-in-time restores to the command that restores Velero backups. They share its flags --to, --detach, --dry-run, --timeout and --output.
func Extend(c *cobra.Command, conn *hubconn.Connection) *cobra.Command {
	r := &request{sourceFlags: sourceFlags{conn: conn}}
	fs := c.Flags()
	fs.StringVar(&r.at, "at", "", "restore every commit up to this time, which needs a zone, such as 2027-03-01T14:05:00Z")
	fs.StringVar(&r.transaction, "before-transaction", "", "restore to just before this XID or GTID; with --at, the search for it starts at that time")
	fs.StringVar(&r.release, "before-release", "", "restore to just before the first migration of this ReleaseOrder")
	fs.BoolVar(&r.latest, "latest", false, "restore to the end of the archive")
	fs.BoolVar(&r.allCells, "all-cells", false, "restore all cells of the Dataset's KeySpace, to their last common restore point up to the target")
	fs.StringVar(&r.storageClass, "storage-class", "", "the StorageClass of the new volume (default: the original's, or else the cluster's default)")
	fs.StringVar(&r.size, "size", "", "the size of the new volume, such as 200Gi (default: the original's, and at least twice the base backup's)")
	r.addTo(c)
	completion.Flag(fs, "before-release", completion.ReleaseOrder)
	c.Use, c.Short = "restore NAMESPACE/NAME (--at TIME | --from BACKUP --to CLUSTER)", "Restore a database to a point in time, or restore a Velero backup"
	c.Long = help + c.Long
	c.Example = "  tripodctl restore pay/ledger-db --at 2027-03-01T14:05:00Z\n  tripodctl restore pay/ledger-db --before-transaction 48213\n" + c.Example
	restoreBackup := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if slices.ContainsFunc(targetFlags, fs.Changed) {
			return r.run(cmd, args[0])
		} else if i := slices.IndexFunc(archiveFlags, fs.Changed); i >= 0 {
			return fmt.Errorf("--%s requires a target. Add --at, --before-transaction, --before-release or --latest", archiveFlags[i])
		}
		return restoreBackup(cmd, args)
	}
	c.AddCommand(newTransactionsCommand(conn), newListCommand(conn), newWaitCommand(conn), newDeleteCommand(conn), newChecksCommand(conn),
		newReplaceCommand(conn), newArchivesCommand(), newManifestsCommand())
	return c
}

// target returns a zero time for the end of the archive.
func (r *request) target(cmd *cobra.Command, namespace string) (target archive.Target, err error) {
	if i := slices.IndexFunc(runFlags, cmd.Flags().Changed); i >= 0 {
		return target, fmt.Errorf("--%s applies only to the restore of a Velero backup. Remove it", runFlags[i])
	}
	given := slices.DeleteFunc([]bool{r.at != "" || r.transaction != "", r.release != "", r.latest}, func(set bool) bool { return !set })
	if len(given) != 1 {
		return target, errors.New("give exactly one target: --at TIME, --before-transaction ID, --before-release ORDER or --latest")
	}
	if r.release == "" {
		target.BeforeTransaction = r.transaction
		target.Time, err = parseOptionalTime("at", r.at)
		return target, err
	}
	if r.storeFile != "" {
		return target, errors.New("--before-release needs the hub. With --store-file, use --at")
	}
	order, err := parseName(hubconn.Qualified(namespace, r.release))
	if err != nil {
		return target, err
	}
	hub, err := r.conn.Client()
	if err == nil {
		target.Time, err = beforeRelease(cmd.Context(), hub, order)
	}
	return target, err
}

func (r *request) run(cmd *cobra.Command, argument string) error {
	// The Velero restore has declared these flags, so reading them cannot fail.
	fs := cmd.Flags()
	r.cluster, _ = fs.GetString("to")
	dryRun, _ := fs.GetBool("dry-run")
	f := follower{cmd: cmd, direct: r.storeFile != ""}
	f.detach, _ = fs.GetBool("detach")
	f.timeout, _ = fs.GetDuration("timeout")
	f.format, _ = fs.GetString("output")
	dataset, err := parseName(argument)
	if err != nil {
		return err
	}
	target, err := r.target(cmd, dataset.Namespace)
	if err != nil {
		return err
	}
	if r.allCells {
		return r.restoreCells(f, dataset, target, dryRun)
	}
	if dryRun && f.direct {
		return errors.New("--dry-run is not possible with --store-file, because only a pod can list the archive's intervals")
	}
	s, err := r.open(cmd, dataset, target.Time)
	if err != nil {
		return err
	}
	if err := r.complete(cmd, s, target); err != nil {
		return err
	}
	record, err := start(cmd, s, dryRun)
	if err != nil || dryRun {
		return err
	}
	return f.follow(s.cluster, record)
}

// complete adds the target, the name and the claim to the source's plan.
func (r *request) complete(cmd *cobra.Command, s *source, target archive.Target) (err error) {
	var size resource.Quantity
	if r.size != "" {
		if size, err = resource.ParseQuantity(r.size); err != nil || size.Sign() <= 0 {
			return fmt.Errorf("--size %s is invalid. Give a size such as 200Gi", r.size)
		}
	}
	if s.direct || r.latest { // The hub's status is up to a minute old.
		if s.catalog, err = s.list(cmd); err != nil {
			return err
		}
	}
	if r.latest {
		target.Time = endOf(s.catalog.Intervals).UTC()
	}
	if s.direct && !target.Time.IsZero() || len(s.catalog.Intervals) == 0 { // With a hub, the choice of the store has checked the time.
		if err := restorejob.CheckTime(s.catalog.Intervals, target.Time); err != nil {
			return err
		}
	}
	if size.IsZero() {
		size = s.plan.Original.VolumeSize(restore.LargestBackup(s.catalog))
	}
	p := &s.plan
	p.Job.Target, p.Claim = target, &restore.Claim{StorageClass: cmp.Or(r.storageClass, p.Original.StorageClass), Size: size}
	p.Name = restore.Name(p.Job.Archive, restorejob.FormatTime(target.Time), target.BeforeTransaction, r.store, restorejob.FormatTime(p.Job.AsOf))
	return nil
}

// start creates a restore, or completes the one that the same request has created before.
func start(cmd *cobra.Command, s *source, dryRun bool) (restore.Record, error) {
	ctx, log, p := cmd.Context(), cmd.ErrOrStderr(), &s.plan
	existing, err := find(ctx, s.cluster, client.ObjectKey{Namespace: p.Namespace, Name: p.Name})
	if err != nil {
		return restore.Record{}, err
	}
	if existing != nil {
		fmt.Fprintf(log, "Restore %s/%s was started at %s in cluster %s.\n", p.Namespace, p.Name, existing.CreatedAt.UTC().Format(time.RFC3339), s.cluster.Name)
	} else {
		warnings, err := s.cluster.Preflight(ctx, p)
		if err != nil {
			return restore.Record{}, err
		}
		for _, warning := range warnings {
			fmt.Fprintln(log, "Warning:", warning)
		}
		fmt.Fprintf(log, "Restore %s/%s restores Dataset %s to %s from the store %s, on a new volume of %s in cluster %s.\n",
			p.Namespace, p.Name, p.Job.Archive.Dataset, describeTarget(p.Job.Target), p.Job.Store.Name, &p.Claim.Size, s.cluster.Name)
	}
	if dryRun {
		fmt.Fprintln(log, "This was a dry run, and nothing was created.")
		return restore.Record{}, nil
	}
	record, err := s.cluster.Start(ctx, p)
	if err != nil && record.UID != "" {
		err = fmt.Errorf("%w. Repeat the command, or remove the incomplete restore with `tripodctl restore delete`", err)
	}
	return record, err
}

// find returns nil if the cluster has no restore of that name.
func find(ctx context.Context, cluster restore.Cluster, name client.ObjectKey) (*restore.Record, error) {
	records, err := cluster.Restores(ctx, name.Namespace)
	if i := slices.IndexFunc(records, func(r restore.Record) bool { return r.Name == name.Name }); i >= 0 {
		return &records[i], nil
	}
	return nil, err
}

func describeTarget(target archive.Target) string {
	if target.BeforeTransaction != "" {
		return "just before transaction " + target.BeforeTransaction
	} else if target.Time.IsZero() {
		return ""
	}
	return restorejob.FormatTime(target.Time)
}
