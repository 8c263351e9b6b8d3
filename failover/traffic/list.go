package traffic

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Scope says which hub members call a driver.
type Scope int

const (
	// OnLeader is for a driver of something outside of the hub, such as a load balancer.
	OnLeader Scope = iota
	// OnEveryMember is for a driver that answers clients from the member itself.
	OnEveryMember
	// InClusters is for a driver that the agents execute. Its Entry has no Driver.
	InClusters
)

// Entry is a driver under the name by which spec.drivers asks for it, in any letter case.
type Entry struct {
	Name   string
	Driver Driver
	Scope  Scope
	// Validate is like Driver.Check, but sees the whole object, also if it does not name the driver. Optional.
	Validate func(*v1alpha1.GlobalService) []string
	// Run is the driver's own work on every member, until ctx ends. Optional.
	Run func(ctx context.Context) error
}

// List has the drivers of a hub. The first is the default: it also gets the route of a service
// that names no driver, or one that the list lacks.
type List []Entry

// Carries is true if the driver of a name gets the service's route.
func (l List) Carries(name string, g *v1alpha1.GlobalService) bool {
	if g.HasDriver(name) {
		return true
	}
	return l[0].Name == name && (len(g.Spec.Drivers) == 0 || len(l.Unknown(g)) > 0)
}

// Unknown has a sentence for each driver that the service names and the list lacks.
func (l List) Unknown(g *v1alpha1.GlobalService) []string {
	var faults []string
	for _, named := range g.Spec.Drivers {
		if !slices.ContainsFunc(l, func(e Entry) bool { return strings.EqualFold(e.Name, named) }) {
			faults = append(faults,
				fmt.Sprintf("spec.drivers has %.63q, which is not a traffic driver of this hub: use %s, or update other load balancers with a hook in a "+
					"RecoveryPlan", named, l.names()))
		}
	}
	return faults
}

func (l List) names() string {
	names := make([]string, len(l))
	for i, e := range l {
		names[i] = e.Name
	}
	return strings.Join(names, " or ")
}

// Unservable has a sentence for each thing of the service that one of its drivers can never carry out.
func (l List) Unservable(g *v1alpha1.GlobalService) []string {
	var faults []string
	for _, e := range l {
		if e.Validate != nil {
			faults = append(faults, e.Validate(g)...)
		}
		if e.Driver != nil && l.Carries(e.Name, g) {
			faults = append(faults, e.Driver.Check(Widest(g))...)
		}
	}
	return faults
}

// Refusals are the faults that a write brings in; before is nil for a new service. A service
// that is stored with faults can be edited, and corrected one fault at a time.
func (l List) Refusals(before, after *v1alpha1.GlobalService) []string {
	faults := append(l.Unknown(after), l.Unservable(after)...)
	if before == nil {
		return faults
	}
	old := append(l.Unknown(before), l.Unservable(before)...)
	return slices.DeleteFunc(faults, func(fault string) bool { return slices.Contains(old, fault) })
}
