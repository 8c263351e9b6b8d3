package clusters

import (
	"context"
	"fmt"
	"os"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// location is a hub member or a cluster, with its location.
type location struct{ title, region, center string }

// warnAboutRegion warns if the fleet knows the center only in other regions. That is not an error, because
// two regions may each have a center of the same name.
func (j *joinRequest) warnAboutRegion(ctx context.Context, conn *hubconn.Connection, api client.Client) {
	if j.region == "" || j.center == "" {
		return
	}
	if other, found := j.contradictedBy(knownLocations(ctx, conn, api)); found {
		fmt.Fprintf(os.Stderr, "warning: --region %s may be wrong, because %s is registered with data center %s in region %s. "+
			"If the new cluster is in that data center, delete its Cluster object in the hub and repeat the command with --region %[4]s\n",
			j.region, other.title, j.center, other.region)
	}
}

func (j *joinRequest) contradictedBy(all []location) (other location, found bool) {
	for _, r := range all {
		switch {
		case r.center != j.center:
		case r.region == j.region:
			return location{}, false
		default:
			other, found = r, true
		}
	}
	return other, found
}

// knownLocations returns only what the user may read. Creating a token requires no permission to list members
// or clusters.
func knownLocations(ctx context.Context, conn *hubconn.Connection, api client.Client) (all []location) {
	ctx, cancel := context.WithTimeout(ctx, hubconn.RPCTimeout)
	defer cancel()
	var clusters v1alpha1.ClusterList
	_ = api.List(ctx, &clusters)
	for _, c := range clusters.Items {
		all = append(all, location{"cluster " + c.Name, c.Spec.Region, c.Spec.Center})
	}
	admin, done, err := conn.Admin()
	if err != nil {
		return all
	}
	defer done()
	status, _ := hubconn.GetStatus(ctx, admin)
	for _, m := range status.GetMembers() {
		all = append(all, location{"hub member " + m.GetName(), m.GetRegion(), m.GetCenter()})
	}
	return all
}
