package access

import (
	"context"
	"fmt"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkBackupPolicy requires the permissions for what Velero and the agents do for a policy. They read the
// whole namespace, run commands in its pods, and give a copy to the author's program in another cluster.
func checkBackupPolicy(ctx context.Context, c *check, _, after *v1alpha1.BackupPolicy) error {
	if after == nil {
		return nil
	}
	c.strict = true
	if v1alpha1.ReservedNamespace(after.Namespace) {
		c.refuse(fmt.Sprintf("namespace %s belongs to Kubernetes or to Tripod in every cluster, so a BackupPolicy cannot back it up: "+
			"choose an application's namespace", after.Namespace))
	}
	if err := backup.Validate(&after.Spec); err != nil {
		c.refuse(err.Error())
	}
	c.requireClusters(ctx, after.Namespace, after.Spec.Check.Clusters)
	c.require(ctx, permission{Verb: "get", Resource: "secrets", Namespace: after.Namespace},
		"giving a backup's verification Job access to the namespace's Secrets")
	c.require(ctx, permission{Verb: "create", Group: "batch", Resource: "jobs", Namespace: after.Namespace},
		"running a Job that verifies backups of the namespace's volumes")
	if len(after.Spec.Hooks) > 0 {
		c.require(ctx, permission{Verb: "create", Resource: "pods/exec", Namespace: after.Namespace}, "running the commands of a backup hook")
	}
	return nil
}

// checkRestored requires the permissions for what an agent does for a dataset that covers its whole
// namespace.
func checkRestored(ctx context.Context, c *check, d *v1alpha1.Dataset) {
	c.strict = true
	for _, resource := range []string{"pods", "persistentvolumeclaims"} {
		c.require(ctx, permission{Verb: "delete", Resource: resource, Namespace: d.Namespace},
			"letting agents stop and replace all of the namespace's workloads and volumes")
	}
}
