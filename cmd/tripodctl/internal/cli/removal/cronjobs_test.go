package removal

import (
	"io"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
)

func TestUninstallingTheAgentReplacesStartGatesWithASuspension(t *testing.T) {
	ctx, closed, batch := t.Context(), map[string]string{v1alpha1.LabelStartGate: gate.Closed}, batchv1.SchemeGroupVersion
	gated, plain := &batchv1.CronJob{ObjectMeta: named("pay", "gated")}, &batchv1.CronJob{ObjectMeta: named("pay", "plain")}
	gated.Labels, gated.Spec.JobTemplate.Labels, gated.Spec.JobTemplate.Spec.Suspend = closed, closed, new(true)
	waiting, started := &batchv1.Job{ObjectMeta: named("pay", "waiting")}, &batchv1.Job{ObjectMeta: named("pay", "started")}
	waiting.Labels, waiting.Spec.Suspend, started.Labels = closed, new(true), closed
	a := &agent{api: serving(gated, plain, waiting, started), namespace: "tripod-system",
		kinds: []schema.GroupVersionKind{batch.WithKind("CronJob"), batch.WithKind("Job")}}
	var s Steps
	refused(t, a.prepare(ctx, &s), "")
	refused(t, s.Run(ctx, io.Discard, time.Minute), "")
	refused(t, a.api.Get(ctx, client.ObjectKeyFromObject(started), started), "")
	if err := a.api.Get(ctx, client.ObjectKeyFromObject(waiting), waiting); !apierrors.IsNotFound(err) {
		t.Errorf("the waiting Job was not deleted: %v", err)
	}
	for name, suspended := range map[string]bool{"gated": true, "plain": false} {
		var got batchv1.CronJob
		refused(t, a.api.Get(ctx, client.ObjectKey{Namespace: "pay", Name: name}, &got), "")
		if template := got.Spec.JobTemplate; ptr.Deref(got.Spec.Suspend, false) != suspended || template.Spec.Suspend != nil || len(template.Labels) > 0 {
			t.Errorf("CronJob %s has the spec %+v, want suspend %t and no start gate", name, got.Spec, suspended)
		}
	}
}
