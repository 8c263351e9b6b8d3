package access

import (
	"context"
	"fmt"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// judgeBackupPolicy asks for what Velero and the agents do on a policy's word: they read the whole
// namespace, run commands in its pods, and give a program of the author's a copy in another cluster.
func judgeBackupPolicy(ctx context.Context, j *judgement, _, after *v1alpha1.BackupPolicy) error {
	if after == nil {
		return nil
	}
	j.strict = true
	if v1alpha1.ReservedNamespace(after.Namespace) {
		j.refuse(fmt.Sprintf("namespace %s belongs to Kubernetes or to Tripod in every cluster, and no policy backs it up", after.Namespace))
	}
	if err := backup.Validate(&after.Spec); err != nil {
		j.refuse(err.Error())
	}
	j.needClusters(ctx, after.Namespace, after.Spec.Check.Clusters)
	j.need(ctx, right{Verb: "get", Resource: "secrets", Namespace: after.Namespace}, "giving a check the namespace's Secrets")
	j.need(ctx, right{Verb: "create", Group: "batch", Resource: "jobs", Namespace: after.Namespace}, "running a check on the namespace's volumes")
	if len(after.Spec.Hooks) > 0 {
		j.need(ctx, right{Verb: "create", Resource: "pods/exec", Namespace: after.Namespace}, "running a hook's commands")
	}
	return nil
}

// judgeRestored asks for what an agent does for a dataset that is its whole namespace.
func judgeRestored(ctx context.Context, j *judgement, d *v1alpha1.Dataset) {
	j.strict = true
	for _, resource := range []string{"pods", "persistentvolumeclaims"} {
		j.need(ctx, right{Verb: "delete", Resource: resource, Namespace: d.Namespace}, "having agents stop and replace all that is in the namespace")
	}
}
