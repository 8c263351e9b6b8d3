package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// printArchives writes a table row for each restorable interval, newest first.
func printArchives(table io.Writer, policies []v1alpha1.BackupPolicy) {
	instant := func(t metav1.Time) string { return t.UTC().Format(time.RFC3339) }
	fmt.Fprintln(table, "\nDATASET\tSTORE\tRESTORABLE FROM\tUNTIL\tBASE BACKUP\tRETAINED\tLOCK\tSTATE")
	for _, p := range policies {
		for _, a := range p.Status.Archives {
			backup, lock := "-", "-"
			if a.LastBackup != nil {
				backup = instant(a.LastBackup.FinishedAt)
			}
			if a.LockedDays > 0 {
				lock = fmt.Sprint(a.LockedDays, "d")
			}
			details := fmt.Sprintf("%s\t%s\t%s\t%s", backup, resource.NewQuantity(a.RetainedBytes>>20<<20, resource.BinarySI), lock, a.Reason)
			if len(a.Intervals) == 0 {
				fmt.Fprintf(table, "%s\t%s\t-\t-\t%s\n", a.Dataset, a.Store, details)
			}
			for i, interval := range slices.Backward(a.Intervals) {
				if i < len(a.Intervals)-1 {
					details = "-\t-\t-\tEnded: " + output.OneLine(cmp.Or(interval.Gap, "a gap follows"))
				}
				fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", a.Dataset, a.Store, instant(interval.From), instant(interval.To), details)
			}
		}
	}
}

// noteMissingBackups warns of applications with a database and no backup. It is silent if the user may not read the policies.
func noteMissingBackups(ctx context.Context, conn *hubconn.Connection, namespace string, notes io.Writer, apps []v1alpha1.Application) {
	api, err := conn.Client()
	if err != nil {
		return
	}
	names, err := hubconn.InOwnNamespaces(ctx, conn, namespace, func(_ hubconn.API, namespace string) ([]string, error) {
		var policies v1alpha1.BackupPolicyList
		var datasets v1alpha1.DatasetList
		err := cmp.Or(api.List(ctx, &policies, client.InNamespace(namespace)), api.List(ctx, &datasets, client.InNamespace(namespace)))
		if apierrors.IsForbidden(err) {
			err = status.Error(codes.PermissionDenied, err.Error())
		}
		return withoutBackup(apps, datasets.Items, policies.Items), err
	})
	if err != nil {
		return
	}
	const maxListed = 5
	if more := len(names) - maxListed; more > 0 {
		names = append(names[:maxListed], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		fmt.Fprintf(notes, "warning: Tripod has no backup of the databases of %s, so it cannot undo a dropped table. See docs/archiving.md\n",
			strings.Join(names, ", "))
	}
}

func withoutBackup(apps []v1alpha1.Application, datasets []v1alpha1.Dataset, policies []v1alpha1.BackupPolicy) (names []string) {
	databases, backedUp := sets.New[string](), sets.New[string]()
	for _, d := range datasets {
		if d.SupportsArchiving() {
			databases.Insert(d.Namespace + "/" + d.Name)
		}
	}
	for _, p := range policies {
		if p.Status.LastGood != nil {
			backedUp.Insert(p.Namespace + "/" + p.Spec.Application)
		}
	}
	for _, app := range apps {
		name := app.Namespace + "/" + app.Name
		if !backedUp.Has(name) && slices.ContainsFunc(app.Spec.Datasets, func(d string) bool { return databases.Has(app.Namespace + "/" + d) }) {
			names = append(names, name)
		}
	}
	return names
}
