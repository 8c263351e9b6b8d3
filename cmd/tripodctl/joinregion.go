package main

import (
	"context"
	"fmt"
	"os"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// resident is a hub member or a cluster, and its place.
type resident struct{ title, region, center string }

// warnOfRegion warns of a center that the fleet knows in other regions only. That is no
// error: two regions may each have a center of one name.
func (j *joining) warnOfRegion(ctx context.Context, door *connection, api client.Client) {
	if j.region == "" || j.center == "" {
		return
	}
	if other, found := j.contradictedBy(residents(ctx, door, api)); found {
		fmt.Fprintf(os.Stderr, "warning: --region is %s, but %s has center %s in region %s. "+
			"If they are one center, delete the new Cluster in the hub and repeat with --region %[4]s\n", j.region, other.title, j.center, other.region)
	}
}

func (j *joining) contradictedBy(all []resident) (other resident, found bool) {
	for _, r := range all {
		switch {
		case r.center != j.center:
		case r.region == j.region:
			return resident{}, false
		default:
			other, found = r, true
		}
	}
	return other, found
}

// residents are those that the person may read: making a token takes no right to them.
func residents(ctx context.Context, door *connection, api client.Client) (all []resident) {
	ctx, cancel := context.WithTimeout(ctx, rpcTimeout)
	defer cancel()
	var clusters v1alpha1.ClusterList
	_ = api.List(ctx, &clusters)
	for _, c := range clusters.Items {
		all = append(all, resident{"cluster " + c.Name, c.Spec.Region, c.Spec.Center})
	}
	admin, done, err := door.admin()
	if err != nil {
		return all
	}
	defer done()
	status, _ := askStatus(ctx, admin)
	for _, m := range status.GetMembers() {
		all = append(all, resident{"hub member " + m.GetName(), m.GetRegion(), m.GetCenter()})
	}
	return all
}
