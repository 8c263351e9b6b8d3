package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func namesAll(message string, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(message, name) })
}

// awaitRunReason waits until a run has a phase and a reason, and its message has the names of some objects or commands.
func (f *Fleet) awaitRunReason(t *testing.T, run string, phase v1alpha1.RunPhase, reason string, names ...string) {
	t.Helper()
	noError(t, f.await(t.Context(), time.Minute, fmt.Sprintf("%s is %s %s and names %q", run, phase, reason, names), func(ctx context.Context) (string, error) {
		r, err := f.recoveryRun(ctx, run)
		if err != nil || r.Status.Phase == phase && r.Status.Reason == reason && namesAll(r.Status.Message, names) {
			return "", err
		}
		return fmt.Sprintf("it is %s %s: %s", r.Status.Phase, r.Status.Reason, r.Status.Message), nil
	}))
}

// awaitReason waits until a condition of an application has a status and a reason, and its message has some names.
func (n tenant) awaitReason(application, condition, status, reason string, names ...string) {
	n.t.Helper()
	what := fmt.Sprintf("%s of %s is %s %s and names %q", condition, application, status, reason, names)
	noError(n.t, n.await(n.t.Context(), 2*time.Minute, what, func(ctx context.Context) (string, error) {
		var app v1alpha1.Application
		api, err := n.API()
		if err == nil {
			err = api.Get(ctx, client.ObjectKey{Namespace: n.namespace, Name: application}, &app)
		}
		c := meta.FindStatusCondition(app.Status.Conditions, condition)
		if c != nil && string(c.Status) == status && c.Reason == reason && namesAll(c.Message, names) {
			return "", nil
		}
		return fmt.Sprintf("it is %+v", c), err
	}))
}

func (f *Fleet) awaitLedgerDataset(t *testing.T, what string, reached func(*v1alpha1.Dataset) bool) {
	t.Helper()
	noError(t, f.await(t.Context(), 90*time.Second, what, func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || reached(d) {
			return "", err
		}
		return fmt.Sprintf("its status is %+v", d.Status), nil
	}))
}

// awaitReplicaWaits waits until the ledger's replica in a cluster reports Kubernetes' reason why its pod does not run.
func (f *Fleet) awaitReplicaWaits(t *testing.T, cluster, podReason string) {
	t.Helper()
	f.awaitLedgerDataset(t, cluster+" reports "+podReason, func(d *v1alpha1.Dataset) bool {
		m := memberOf(d, cluster)
		return m != nil && strings.Contains(m.Waits, podReason)
	})
}
