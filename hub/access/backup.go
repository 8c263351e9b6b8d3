package access

import (
	"context"
	"fmt"
	"net/netip"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkBackupPolicy requires the permissions for what Velero and the agents do for a policy. They read the
// whole namespace, run commands in its pods, and give a copy to the author's program in another cluster.
func checkBackupPolicy(ctx context.Context, c *check, before, after *v1alpha1.BackupPolicy) error {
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
	if after.IsContinuous() {
		checkContinuous(ctx, c, before, after)
		if after.Spec.Check.Image == "" {
			return nil
		}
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

// checkContinuous requires the permissions for what the hub and the agents do for a continuous policy. They add a
// container to the databases' pods, and copy the databases and their Secrets to the author's stores.
func checkContinuous(ctx context.Context, c *check, before, after *v1alpha1.BackupPolicy) {
	if supports := c.rules.cfg.SupportsArchiving; before == nil && supports != nil && !supports() {
		c.refuse("spec.continuous requires that every hub member is upgraded. `tripodctl hub members` shows their versions")
	}
	c.require(ctx, permission{Verb: "get", Resource: "secrets", Namespace: after.Namespace},
		"reading the stores' Secrets, and archiving the databases with their credentials")
	c.require(ctx, permission{Verb: "patch", Group: "apps", Resource: "statefulsets", Namespace: after.Namespace},
		"adding the archiver to the databases' pods")
	for i, network := range after.Spec.Continuous.EgressCIDRs {
		if prefix, err := netip.ParsePrefix(network); err != nil || prefix != prefix.Masked() {
			c.refuse(fmt.Sprintf("spec.continuous.egressCIDRs[%d] %q is invalid. Write a network such as 192.0.2.0/24", i, network))
		}
	}
	if len(after.Spec.Continuous.EgressCIDRs) > 0 {
		c.require(ctx, permission{Verb: "create", Group: "networking.k8s.io", Resource: "networkpolicies", Namespace: after.Namespace},
			"allowing the databases' pods to connect to spec.continuous.egressCIDRs")
	}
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
