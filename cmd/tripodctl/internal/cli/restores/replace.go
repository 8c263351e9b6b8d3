package restores

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const replaceHelp = `Replace a Dataset's data with a restored database.

The restore must run in the cluster of a standby. That standby first copies the restored database to
its volume, while production keeps running. After another user has approved the run, the application
fails over to that cluster, and the copy becomes the primary. Every write after the restored point is
lost. Each replica keeps its previous data directory on its volume, in tripod/aside.`

func newReplaceCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{Use: "replace NAMESPACE/RESTORE", Short: "Replace a Dataset's data with a restored database", Long: replaceHelp,
		Args: cobra.ExactArgs(1), Example: "  tripodctl restore replace pay/restore-ledger-db-5f3c9a1e --reason 'undo migration 42'"}
	l := &locator{conn: conn}
	l.addClusterFlag(c)
	return runs.NewReplaceCommand(c, conn, func(cmd *cobra.Command, argument string, request *hubv1.StartRunRequest) (string, error) {
		found, err := l.one(cmd, argument)
		if err != nil {
			return "", err
		}
		r := found.record
		status, err := found.cluster.Observe(cmd.Context(), r)
		if err != nil {
			return "", err
		}
		if r.Purpose != restore.PurposeDatabase || status.Phase != restore.PhaseReady {
			return "", fmt.Errorf("restore %s has no running database. Run `tripodctl restore wait %s`, and check the data first", r.Name, argument)
		}
		request.To, request.RestoredDatabase = found.cluster.Name, &hubv1.RestoredDatabase{Dataset: r.Archive.Dataset, Name: r.Name, Uid: string(r.UID)}
		return applicationOf(cmd, conn, r)
	})
}

func applicationOf(cmd *cobra.Command, conn *hubconn.Connection, r restore.Record) (string, error) {
	var apps v1alpha1.ApplicationList
	hub, err := conn.Client()
	if err == nil {
		err = hub.List(cmd.Context(), &apps, client.InNamespace(r.Namespace))
	}
	if err != nil {
		return "", fmt.Errorf("cannot list the Applications of namespace %s: %w", r.Namespace, err)
	}
	for _, app := range apps.Items {
		if slices.Contains(app.DatasetNames(), r.Archive.Dataset) {
			return app.Namespace + "/" + app.Name, nil
		}
	}
	return "", fmt.Errorf("no Application in namespace %s lists Dataset %s, so no run can replace it. Add it to spec.datasets of its Application",
		r.Namespace, r.Archive.Dataset)
}
