package podupdate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

func allRun(pods []*pod, version string) bool {
	return !slices.ContainsFunc(pods, func(pod *pod) bool { return !pod.Terminating && pod.Version != version })
}

// replacesNoPod reports whether Kubernetes can take the desired manifest without starting a rollout.
func (p *pass) replacesNoPod() bool {
	return p.Candidate.Version == "" && versionOf(p.workload.template) == p.Base.Version && (!p.Held || allRun(p.pods, p.Base.Version))
}

// awaitAdoption ends the planning when the workload's controller counts all pods as updated, so that it will restart none.
func (p *pass) awaitAdoption(ctx context.Context) error {
	status := p.workload.status
	if !status.observed || p.Candidate.Version != "" {
		return nil
	}
	if p.InPlace {
		if err := adoptPods(ctx, p); err != nil {
			return err
		}
	}
	if status.updated == status.replicas {
		p.Prepared, p.State.Origin, p.again = false, p.Base.Version, true
	}
	return nil
}

// finish returns the workload to Kubernetes. If a new desired state interrupts it, prepare starts again.
func (p *pass) finish(ctx context.Context) error {
	p.result.Message = ""
	if ready := p.status.Base.Ready; ready < p.status.Replicas {
		p.result.Message = fmt.Sprintf("%d of %d pods are ready with the desired pod template", ready, p.status.Replicas)
	}
	p.status.Base.Selector = p.workload.selector.String() // New pods get no version label.
	if err := p.save(ctx); err != nil {
		return err
	}
	if err := cmp.Or(removeGates(ctx, p.update, p.cache), p.workload.resume(ctx, p.update)); err != nil {
		return err
	}
	p.Held = false
	if err := cmp.Or(p.workload.apply(ctx, p.update, p.Base.Version), unmarkPods(ctx, p.update, p.pods)); err != nil {
		return err
	}
	// The applier derives the workload's health from its status, which must not be behind the last result.
	if status := p.workload.status; !status.observed || status.available < p.status.Base.Ready {
		return nil
	}
	if err := deleteCopies(ctx, p.update); err != nil {
		return err
	}
	return p.deleteRecord(ctx)
}

// abandon restores the Services of a workload that has been deleted, or that Tripod may not manage any more.
// The copies stay until the workload is deleted, because pods may still use them.
func (p *pass) abandon(ctx context.Context) error {
	err := removeGates(ctx, p.update, p.cache)
	if p.workload != nil {
		err = cmp.Or(err, p.workload.resume(ctx, p.update), p.countIdlePodsAgain(ctx))
	}
	if err != nil {
		return err
	}
	return p.deleteRecord(ctx)
}

// countIdlePodsAgain returns the pods of an abandoned update to their disruption budgets.
func (p *pass) countIdlePodsAgain(ctx context.Context) (err error) {
	for _, object := range p.runningPods() {
		if p.workload.selector.Matches(labels.Set(object.Labels)) {
			err = cmp.Or(err, (&pod{object: object}).patch(ctx, p.update, map[string]string{ownership.LabelIdle: ""}, nil, nil))
		}
	}
	return err
}

func (p *pass) deleteRecord(ctx context.Context) error {
	err := deleteServices(ctx, p.update, p.cache, func(s *corev1.Service) bool {
		return controllerUID(s) == p.UID && s.Labels[ownership.LabelTemporary] != ""
	})
	if err == nil {
		err = p.store.delete(ctx)
	}
	if p.finished = err == nil; p.finished {
		p.config.Log.Info("finished updating the pods of a workload", "workload", p.Key.String())
	}
	return err
}

// unmarkPods leaves the serving label, which saves the next update a step, and the version label.
func unmarkPods(ctx context.Context, u *update, pods []*pod) error {
	for _, pod := range pods {
		labels, annotations := pod.metadataFor(plan.Marks{Serving: pod.Serving})
		annotations[annotationReplaced], labels[ownership.LabelIdle] = "", ""
		if err := pod.patch(ctx, u, labels, annotations, nil); err != nil {
			return err
		}
	}
	return nil
}
