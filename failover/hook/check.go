package hook

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/condition"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkTime bounds the look at one hook.
const checkTime = 10 * time.Second

// Check says why a hook could not run now, as far as that can be tried without
// running it: nil says that nothing is known to be wrong. A condition is compiled, a
// Secret of headers read, a bundle of authorities parsed, and a Job is made on trial
// (dry run) at each place, with the rights of that cluster's agent. A cluster that is
// not reached says nothing about a hook: that it is not is another check's to tell.
func (r *Runner) Check(ctx context.Context, plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook, places []failover.JobPlace) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	switch {
	case h.Wait != nil:
		_, err := condition.Compile(h.Wait.Condition)
		return err
	case h.HTTP != nil:
		return r.checkCall(ctx, h.HTTP.HeaderSecret, h.HTTP.CABundle)
	case h.Message != nil:
		return r.checkCall(ctx, h.Message.HeaderSecret, h.Message.CABundle)
	case h.GRPC != nil:
		return r.checkCall(ctx, "", h.GRPC.CABundle)
	case h.Job != nil:
		return r.checkJob(ctx, plan, h, places)
	case h.Scale != nil:
		return r.checkScale(ctx, h.Scale, places)
	case h.Weights != nil, h.Ask != nil, h.Plan != nil: // the engine sees all that they need
		return nil
	}
	return fmt.Errorf("hook %s has no type that this hub supports: check the hook's definition, or upgrade the hub", h.Name)
}

func (r *Runner) checkCall(ctx context.Context, secret, ca string) error {
	if _, err := Trust(ca); err != nil {
		return err
	}
	if secret == "" {
		return nil
	}
	if r.cfg.Headers == nil {
		return fmt.Errorf("the hook refers to Secret %s, but this hub does not give hooks access to Secrets. Remove headerSecret from the hook", secret)
	}
	if _, err := r.cfg.Headers(ctx, secret); apierrors.IsNotFound(err) {
		return fmt.Errorf("the hook's headerSecret does not exist: %w", err)
	}
	return nil
}

func (r *Runner) checkJob(ctx context.Context, plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook, places []failover.JobPlace) error {
	if r.cfg.Cluster == nil {
		return errors.New("this hub does not run Jobs, because it has no access to the clusters. Use another type of hook")
	}
	for _, p := range places {
		if err := r.tryJob(ctx, plan, h, p); err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) tryJob(ctx context.Context, plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook, p failover.JobPlace) error {
	if v1alpha1.ReservedNamespace(p.Namespace) {
		return fmt.Errorf("the hook's Job is not allowed in namespace %s, which belongs to Kubernetes or to Tripod. Use another namespace", p.Namespace)
	}
	client, done, err := r.cfg.Cluster(p.Cluster)
	if err != nil {
		return nil
	}
	defer done()
	run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "preflight"}, Spec: v1alpha1.RecoveryRunSpec{Plan: plan.Name}}
	job := jobOf(failover.HookCall{ID: "preflight/" + plan.Name + "/" + h.Name, Hook: h, Run: run,
		Application: v1alpha1.ApplicationReference{Namespace: p.Namespace}, Attempt: 1, Bound: time.Minute})
	if plan.Judged() {
		err = r.fitNamespace(ctx, client, job)
	}
	if err == nil {
		_, err = client.BatchV1().Jobs(p.Namespace).Create(ctx, job, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	}
	if refused(err) || apierrors.IsNotFound(err) {
		return fmt.Errorf("a dry run shows that the hook's Job could not be created in namespace %s of cluster %s: %w", p.Namespace, p.Cluster, err)
	}
	return nil
}
