package maintenance

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// hostsMember is true for a hub member in the site. The maintenance of a single cluster leaves the hub's members running.
func (x *Run) hostsMember(v detection.HubVoter) bool {
	return x.site.Cluster == "" && detection.InSite(detection.Cluster{Center: v.Center, Region: v.Region}, x.site)
}

func hubFinding(format string, args ...any) findings {
	return findings{{Object: "The hub", Message: fmt.Sprintf(format, args...), Command: "tripodctl hub status"}}
}

// hubNeeds moves the leadership out of the site, and checks that the connected voters outside are a majority. The members
// of an evacuated region do not count, because they give up their votes.
func (x *Run) hubNeeds() findings {
	var outside []string
	var inside, leads bool
	voters := len(x.Fleet.Voters)
	for _, v := range x.Fleet.Voters {
		switch {
		case x.hostsMember(v):
			inside, leads = true, leads || v.Leader
			if x.evacuates() {
				voters--
			}
		case x.Fleet.Reports(x.Config, v.Name):
			outside = append(outside, v.Name)
		}
	}
	switch majority := voters/2 + 1; {
	case inside && len(outside) < majority:
		return hubFinding("would lose its quorum without %s, which would leave %d of the %d required voting members. Restore or add hub members",
			detection.SiteName(x.site), len(outside), majority)
	case !leads:
		return nil
	case !slices.ContainsFunc(x.Datasets, func(d *v1alpha1.Dataset) bool { return d.Status.Run != "" }):
		x.NewLeader = outside[0]
	}
	return hubFinding("is moving its leadership out of %s", detection.SiteName(x.site))
}

// votersLeft demotes the voters in the region one at a time. A disconnected one goes first, so that each smaller
// configuration has a majority.
func (x *Run) votersLeft() findings {
	inside := slices.DeleteFunc(slices.Clone(x.Fleet.Voters), func(v detection.HubVoter) bool { return !x.hostsMember(v) })
	if len(inside) == 0 {
		return nil
	}
	next := slices.MinFunc(inside, func(a, b detection.HubVoter) int {
		return snapshot.TrueFirst(!x.Fleet.Reports(x.Config, a.Name), !x.Fleet.Reports(x.Config, b.Name))
	})
	if x.Fleet.Watching > x.Config.VantageAge && len(x.hubNeeds()) == 0 {
		x.DemoteMember = next.Name
	}
	return hubFinding("still has a voting member in %s", detection.SiteName(x.site))
}

// leavingMembers returns the hub members that lose their votes in an evacuation.
func (x *Run) leavingMembers() (members []v1alpha1.HubMember) {
	if loss := x.loss(); loss != nil {
		members = slices.Clone(loss.ExcludedMembers)
		for _, earlier := range x.Index().Maintenances { // this run ends it
			if m := earlier.Status.Maintenance; m != nil {
				members = append(members, slices.DeleteFunc(slices.Clone(m.HubMembers), func(h v1alpha1.HubMember) bool { return slices.Contains(members, h) })...)
			}
		}
		return members
	}
	for _, v := range x.Fleet.Voters {
		if x.evacuates() && x.hostsMember(v) {
			members = append(members, v1alpha1.HubMember{Name: v.Name, Region: v.Region, Center: v.Center, Address: v.Address})
		}
	}
	return members
}

// membersAway adds the members that a recovery has excluded, and waits for their votes. The hub promotes a member when it has
// caught up, as long as the number of voters stays odd.
func (x *Run) membersAway() (found findings) {
	for _, m := range x.Status().Maintenance.HubMembers {
		present := x.addMember(m)
		if !present || x.represents(x.Fleet.NonVoters, m) && (len(x.Fleet.NonVoters) > 1 || len(x.Fleet.Voters)%2 == 0) {
			found = append(found, v1alpha1.MaintenanceFinding{Object: "Hub member " + m.Name, Command: "tripodctl hub members",
				Message: "does not vote yet. If it is stopped, start tripod-hub there, with its old or an empty data directory"})
		}
	}
	return found
}

// addMember adds a member again unless it is present.
func (x *Run) addMember(m v1alpha1.HubMember) (present bool) {
	if present = x.represents(slices.Concat(x.Fleet.Voters, x.Fleet.NonVoters), m); !present {
		x.AddMembers = append(x.AddMembers, m)
	}
	return present
}

// represents is true if members include m, or a new member that an operator has added to its center in the evacuated region.
func (x *Run) represents(members []detection.HubVoter, m v1alpha1.HubMember) bool {
	return slices.ContainsFunc(members, func(v detection.HubVoter) bool {
		known := slices.ContainsFunc(x.Status().Maintenance.HubMembers, func(h v1alpha1.HubMember) bool { return h.Name == v.Name })
		return v.Name == m.Name || !known && v.Center == m.Center && x.hostsMember(v)
	})
}
