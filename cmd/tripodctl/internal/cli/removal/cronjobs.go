package removal

import (
	"context"
	"errors"

	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
)

// removeStartGates must precede the removal of the labels, after which a CronJob would create suspended Jobs forever.
// It suspends the CronJobs, because another cluster may be running their schedules.
func (a *agent) removeStartGates(ctx context.Context, s *Steps) error {
	var cronJobs unstructured.UnstructuredList
	cronJobs.SetGroupVersionKind(batchv1.SchemeGroupVersion.WithKind("CronJobList"))
	if err := a.api.List(ctx, &cronJobs, closedGate); err != nil {
		return err
	}
	for _, cronJob := range cronJobs.Items {
		s.Add(func(ctx context.Context) error {
			return procedure.Edit(ctx, a.api, &cronJob, func() error {
				gate.Remove(&cronJob)
				return unstructured.SetNestedField(cronJob.Object, true, "spec", "suspend")
			})
		}, "suspend CronJob %s, and remove its start gate", client.ObjectKeyFromObject(&cronJob))
		s.Note("If no other cluster runs CronJob %s/%s, resume it here: kubectl -n %[1]s patch cronjob %[2]s -p 'spec: {suspend: false}'",
			cronJob.GetNamespace(), cronJob.GetName())
	}
	waiting, err := a.waitingJobs(ctx)
	if len(waiting)+len(cronJobs.Items) > 0 {
		s.Add(a.deleteWaitingJobs, "delete the Jobs that wait for the hub to start them")
	}
	return err
}

var closedGate = client.MatchingLabels{v1alpha1.LabelStartGate: gate.Closed}

func (a *agent) waitingJobs(ctx context.Context) (waiting []*batchv1.Job, _ error) {
	var jobs batchv1.JobList
	err := a.api.List(ctx, &jobs, closedGate)
	for _, job := range jobs.Items {
		if gate.IsWaiting(&job) {
			waiting = append(waiting, &job)
		}
	}
	return waiting, err
}

func (a *agent) deleteWaitingJobs(ctx context.Context) error {
	waiting, err := a.waitingJobs(ctx)
	return errors.Join(err, procedure.DeleteAndAwait(ctx, a.api, waiting...))
}
