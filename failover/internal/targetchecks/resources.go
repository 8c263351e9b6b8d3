// Package targetchecks checks whether a cluster has what an application requires to take over.
package targetchecks

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// These checks cover what a recovery to a cluster requires beside the data. They run continuously, so that
// anything missing is reported before a disaster.

// Resources checks one target for all placements and services of an application. It skips a cluster
// whose agent has not reported yet.
func Resources(s *snapshot.Snapshot, app *v1alpha1.Application, services []*v1alpha1.GlobalService, active, target string) []v1alpha1.PreflightCheck {
	checks := []v1alpha1.PreflightCheck{endpointCheck(services, target)}
	k := s.Kubernetes[target]
	if k == nil {
		return checks
	}
	capacity := NewCheck("Capacity", target)
	storage, kinds, images := NewCheck("StorageClass", target), NewCheck("CustomKinds", target), NewCheck("Images", target)
	placements := PlacementsOf(s, app)
	free := FreeAfterMove(s, target, placements, func(cluster string) bool { return cluster == active })
	for _, p := range placements {
		n := p.Status.Needs
		if n == nil {
			continue
		}
		for _, class := range n.StorageClasses {
			requireAll(&storage, p, "storage class", []string{s.StorageClasses[target].Local(class)}, k.StorageClasses)
		}
		requireAll(&kinds, p, "kind", n.CustomKinds, k.CustomKinds)
		for _, image := range n.Images {
			if slices.Contains(k.MissingImages, image) {
				Fail(&images, fmt.Sprintf("pods in this cluster cannot pull image %s, so the workloads of placement %s could not start after a failover", image, p.Name))
			}
		}
	}
	switch {
	case slices.Contains(k.Crowded, app.Namespace):
		Fail(&capacity, fmt.Sprintf("pods of namespace %s are already unschedulable in this cluster: add nodes or free up capacity", app.Namespace))
	case free.CPU.Sign() < 0 || free.Memory.Sign() < 0:
		Fail(&capacity, fmt.Sprintf("this cluster is too small to take over the workloads of cluster %s. It lacks %s. Add nodes or free up capacity",
			active, Shortage(free)))
	}
	return append(checks, capacity, storage, kinds, images)
}

// FreeAfterMove returns the capacity that a target has left once it also runs the placements' shares of the lost clusters.
// The target's agent must have reported.
func FreeAfterMove(s *snapshot.Snapshot, target string, placements []*v1alpha1.Placement, lost func(cluster string) bool) v1alpha1.Resources {
	k := s.Kubernetes[target]
	free := v1alpha1.Resources{CPU: k.Allocatable.CPU.DeepCopy(), Memory: k.Allocatable.Memory.DeepCopy()}
	free.CPU.Sub(k.Requested.CPU)
	free.Memory.Sub(k.Requested.Memory)
	for _, p := range placements {
		if p.Status.Needs == nil || p.Spec.WhenLost != v1alpha1.WhenLostMove {
			continue // the workloads already run in the target
		}
		for _, share := range p.Status.Needs.Shares {
			if lost(share.Cluster) {
				free.CPU.Sub(share.Requests.CPU)
				free.Memory.Sub(share.Requests.Memory)
			}
		}
	}
	return free
}

// PlacementsOf returns the existing placements of an application.
func PlacementsOf(s *snapshot.Snapshot, app *v1alpha1.Application) []*v1alpha1.Placement {
	var all []*v1alpha1.Placement
	for _, name := range app.Spec.Placements {
		if p := s.FindPlacement(app.Namespace, name); p != nil && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	return all
}

// endpointCheck checks whether clients would find the application at a target.
func endpointCheck(services []*v1alpha1.GlobalService, target string) v1alpha1.PreflightCheck {
	c := NewCheck("DNS", target)
	for _, g := range services {
		if !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == target }) {
			Fail(&c, fmt.Sprintf("clients could not connect after a failover, because host %s has no endpoint in this cluster. Add an endpoint to GlobalService %s",
				g.Spec.Host, g.Name))
		}
	}
	return c
}

func requireAll(c *v1alpha1.PreflightCheck, p *v1alpha1.Placement, what string, wanted, there []string) {
	for _, name := range wanted {
		if !slices.Contains(there, name) {
			Fail(c, fmt.Sprintf("%s %s, which placement %s refers to, does not exist in this cluster", what, name, p.Name))
		}
	}
}

func Shortage(free v1alpha1.Resources) string {
	var out []string
	if free.CPU.Sign() < 0 {
		free.CPU.Neg()
		out = append(out, free.CPU.String()+" CPU")
	}
	if free.Memory.Sign() < 0 {
		free.Memory.Neg()
		out = append(out, free.Memory.String()+" of memory")
	}
	return strings.Join(out, " and ")
}

func NewCheck(name, target string) v1alpha1.PreflightCheck {
	return v1alpha1.PreflightCheck{Check: name, Target: target, Result: v1alpha1.PreflightPassed}
}

// Fail marks a check as failed, and keeps the first message.
func Fail(c *v1alpha1.PreflightCheck, message string) {
	if c.Result == v1alpha1.PreflightPassed {
		c.Result, c.Message = v1alpha1.PreflightFailed, message
	}
}
