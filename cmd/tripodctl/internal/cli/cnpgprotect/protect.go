// Package cnpgprotect is tripodctl protect for a CloudNativePG Cluster. It adds replica clusters and the hub's objects, and leaves the
// operator in charge of the database.
package cnpgprotect

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/takeover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cnpg"
)

// Options are the arguments of tripodctl protect.
type Options struct {
	takeover.Request
	// Confirmed performs the steps, each within Timeout. Manifests prints the hub's objects instead.
	Confirmed, Manifests bool
	Timeout              time.Duration
}

// statefulSetFlags do not apply to a Cluster.
var statefulSetFlags = []string{"allow-all-pods", "archive", "convert-services", "guard-image", "image", "load-balancer-annotations", "pgdata", "proxy",
	"proxy-image", "replica-service", "restart-timeout", "rollback", "run-as-root", "standby-workloads", "tls-secret", "url"}

// Run protects the Cluster that the options name. If it cannot read such a Cluster, it does nothing and returns false.
func Run(cmd *cobra.Command, hub *rest.Config, o Options) (found bool, err error) {
	ctx := cmd.Context()
	p := &plan{Request: o.Request, source: cnpg.New(o.Set.Namespace, o.Set.Name), clusters: map[string]client.Client{}}
	if p.hub, err = procedure.NewClient(hub); err != nil {
		return false, err
	}
	for _, name := range p.members() {
		if p.clusters[name], err = procedure.NewClient(procedure.Gateway(hub, name)); err != nil {
			return false, err
		}
	}
	if found = p.clusters[o.Cluster].Get(ctx, o.Set, p.source.Unstructured) == nil; !found {
		return false, nil
	}
	if err = checkFlags(cmd, o); err == nil {
		err = p.prepare(ctx)
	}
	switch {
	case err != nil:
		return true, fmt.Errorf("the CloudNativePG Cluster %s cannot be protected, and nothing was changed: %w", o.Set, err)
	case o.Confirmed:
		return true, p.steps().Run(ctx, cmd.OutOrStdout(), o.Timeout)
	case o.Manifests:
		p.steps().Print(cmd.ErrOrStderr())
		return true, p.printHubObjects(cmd.OutOrStdout())
	}
	p.steps().Print(cmd.OutOrStdout())
	return true, nil
}

func checkFlags(cmd *cobra.Command, o Options) error {
	if i := slices.IndexFunc(statefulSetFlags, cmd.Flags().Changed); i >= 0 {
		return fmt.Errorf("--%s applies only to a StatefulSet; see docs/cloudnativepg.md", statefulSetFlags[i])
	}
	if o.Protection != v1alpha1.Asynchronous {
		return errors.New("replica clusters are asynchronous, so a failover can lose the latest writes. Accept that with --protection Asynchronous")
	}
	if len(o.To) == 0 || sets.New(o.To...).Insert(o.Cluster).Len() != len(o.To)+1 {
		return errors.New("--to must name each cluster that gets a replica once, and must not name the primary's cluster")
	}
	return nil
}
