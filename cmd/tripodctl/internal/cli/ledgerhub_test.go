package cli

import (
	"bytes"
	"context"
	"testing"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/apps"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ledgerHub has the application pay/ledger, at home in north-1, and one run called first.
type ledgerHub struct {
	client.WithWatch
	first *v1alpha1.RecoveryRun
	// refusal is admission's answer to an order, verdict the status of a run that it admits.
	refusal error
	verdict v1alpha1.RecoveryRunStatus
	// watched changes the one event of a watch.
	watched func(*watch.Event, *v1alpha1.RecoveryRun)
	created []client.Object
}

func newLedgerHub(t *testing.T, phase v1alpha1.RunPhase) *ledgerHub {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	ledger := metav1.ObjectMeta{Namespace: "pay", Name: "ledger"}
	app := &v1alpha1.Application{ObjectMeta: ledger, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"ledger"}}}
	dataset := &v1alpha1.Dataset{ObjectMeta: ledger, Status: v1alpha1.DatasetStatus{Primary: "north-1"},
		Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "north-1"}, {Cluster: "north-2"}}}}
	first := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "first", UID: "uid-of-first"},
		Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailover, Requester: "alice", Parent: "plan", ParentUID: "uid-of-plan",
			Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: "ledger"}},
		Status: v1alpha1.RecoveryRunStatus{Phase: phase, Datasets: []v1alpha1.RunDataset{{PreviousPrimary: "north-1"}}}}
	return &ledgerHub{WithWatch: fake.NewClientBuilder().WithScheme(scheme).WithObjects(app, dataset, first,
		&v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: "city"}}).Build(), first: first,
		verdict: v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunCompleted}, watched: func(*watch.Event, *v1alpha1.RecoveryRun) {}}
}

func (h *ledgerHub) Create(ctx context.Context, o client.Object, options ...client.CreateOption) error {
	if h.refusal != nil || len((&client.CreateOptions{}).ApplyOptions(options).DryRun) > 0 {
		return h.refusal
	}
	if run, ok := o.(*v1alpha1.RecoveryRun); ok {
		run.Status = h.verdict
	}
	h.created = append(h.created, o)
	return h.WithWatch.Create(ctx, o)
}

func (h *ledgerHub) Watch(ctx context.Context, _ client.ObjectList, options ...client.ListOption) (watch.Interface, error) {
	name, _ := (&client.ListOptions{}).ApplyOptions(options).FieldSelector.RequiresExactMatch("metadata.name")
	run, err := hubconn.GetRun(ctx, h, name)
	if err != nil {
		return nil, err
	}
	event := watch.Event{Type: watch.Added, Object: run}
	h.watched(&event, run)
	events := make(chan watch.Event, 1)
	events <- event
	context.AfterFunc(ctx, func() { close(events) })
	return watch.NewProxyWatcher(events), nil
}

// enter runs a command line, and returns its standard output and standard error.
func (h *ledgerHub) enter(t *testing.T, arguments ...string) (string, string, error) {
	door := &hubconn.Connection{Fake: h}
	root := &cobra.Command{SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(runs.NewSwitchoverCommand(door), runs.NewFailoverCommand(door), runs.NewFailbackCommand(door), runs.NewDrillCommand(door),
		runs.NewRunCommand(door), runs.NewApproveCommand(door), runs.NewAttestCommand(door), apps.NewPreflightCommand(door), apps.NewPlansCommand(door))
	var out, notes bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&notes)
	root.SetArgs(arguments)
	err := root.ExecuteContext(t.Context())
	return out.String(), notes.String(), err
}
