package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestListsWatchTheObjectsThatTheyShow(t *testing.T) {
	for line, want := range map[string]string{
		"apps -n pay": "ApplicationList pay", "backups pay/ledger": "BackupPolicyList pay", "clusters": "ClusterList",
		"plans": "RecoveryPlanList", "runs": "RecoveryRunList", "terminal list": "TerminalSessionList",
		"runs -n pay":                 "RecoveryRunList " + v1alpha1.FieldRunNamespace + "=pay",
		"list datasets -n pay -l a=b": "DatasetList pay a=b",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		var got string
		hub := interceptor.NewClient(newLedgerHub(t, v1alpha1.RunCompleted), interceptor.Funcs{
			List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return nil },
			Watch: func(_ context.Context, _ client.WithWatch, list client.ObjectList, options ...client.ListOption) (watch.Interface, error) {
				o := new(client.ListOptions).ApplyOptions(options)
				got = fmt.Sprintf("%T %s %s %s", list, o.Namespace, o.AsListOptions().LabelSelector, o.AsListOptions().FieldSelector)
				cancel()
				return watch.NewEmptyWatch(), nil
			},
		})
		root := newRoot(&hubconn.Connection{Fake: hub}, "dev")
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		root.SetArgs(append(strings.Fields(line), "--watch", "--kubeconfig", t.TempDir()+"/missing"))
		err := root.ExecuteContext(ctx) // Only the watch matters here; cmd/tripodctl/internal/hubtest checks the output against a real hub.
		cancel()
		if strings.Join(strings.Fields(got), " ") != "*v1alpha1."+want {
			t.Errorf("%s watched %q, want %q: %v", line, got, want, err)
		}
	}
}
