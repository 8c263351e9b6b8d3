// Package trafficshift changes the weights of a GlobalService in steps, and waits for the proof of each step.
// `tripodctl traffic shift` and the weights hook of a RecoveryPlan share it.
package trafficshift

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

// Shift is a change of weights with its progress. Its JSON form is stored in the annotation of a resumable shift.
type Shift struct {
	// ID makes the shift resumable. It may be empty.
	ID string `json:"id"`
	// Original, Final and Counted have one element for each of spec.endpoints.
	Original []int32 `json:"original"`
	Final    []int32 `json:"final"`
	// Counted marks the endpoints that could receive traffic at the start. Percentages refer to them.
	Counted []bool `json:"counted"`
	// Receivers are the clusters that must stay healthy.
	Receivers []string `json:"receivers,omitempty"`
	// Step is the last of the Steps that was written.
	Step  int `json:"step"`
	Steps int `json:"steps"`

	// service is the GlobalService as it was read at the start.
	service *v1alpha1.GlobalService
}

func newShift(g *v1alpha1.GlobalService) *Shift {
	s := &Shift{service: g, Original: weightsOf(g), Final: weightsOf(g)}
	for _, e := range g.Spec.Endpoints {
		silent := g.ClusterDriver() == "" && slices.Contains(g.Status.Silent, e.Target())
		s.Counted = append(s.Counted, routestatus.Unavailable(g, e.Cluster) == "" && e.State != v1alpha1.EndpointDrained && !silent)
	}
	if !slices.Contains(s.Counted, true) {
		s.Counted = slices.Repeat([]bool{true}, len(s.Counted))
	}
	return s
}

// ToWeights plans a shift to explicit weights. Each cluster has one weight for all its endpoints, or one for each.
// The other clusters end with their present weights.
func ToWeights(g *v1alpha1.GlobalService, weights map[string][]int32, steps int) (*Shift, error) {
	s := newShift(g)
	for _, cluster := range slices.Sorted(maps.Keys(weights)) {
		indexes, wanted := s.indexesOf(cluster), weights[cluster]
		if len(indexes) == 0 {
			return nil, s.noEndpoint(cluster)
		}
		if len(wanted) != 1 && len(wanted) != len(indexes) {
			return nil, fmt.Errorf("%d weights were given for cluster %s, but its number of endpoints is %d. Give one weight for the cluster, "+
				"or one for each endpoint", len(wanted), cluster, len(indexes))
		}
		for n, i := range indexes {
			s.Final[i] = wanted[n%len(wanted)]
			if s.Final[i] > s.Original[i] && routestatus.Unavailable(g, cluster) != "" {
				s.Receivers = append(s.Receivers, cluster)
			}
		}
	}
	s.divide(steps)
	return s, nil
}

// ToPercent plans a shift that gives one cluster a percentage. The other clusters divide the rest in their present ratio.
func ToPercent(g *v1alpha1.GlobalService, cluster string, percent, steps int) (*Shift, error) {
	s := newShift(g)
	if len(s.indexesOf(cluster)) == 0 {
		return nil, s.noEndpoint(cluster)
	}
	inside := s.fractions(s.Original, func(c string) bool { return c == cluster })
	outside := s.fractions(s.Original, func(c string) bool { return c != cluster })
	others, weighted := map[string]bool{}, false
	for i, e := range g.Spec.Endpoints {
		if s.Counted[i] && e.Cluster != cluster {
			others[e.Cluster], weighted = true, weighted || e.Weight > 0
		}
	}
	switch reason := routestatus.Unavailable(g, cluster); {
	case percent > 0 && reason != "":
		return nil, unhealthy(cluster, reason)
	case percent < 100 && len(others) == 0:
		return nil, fmt.Errorf("no other cluster can receive the remaining %d%% of the traffic. See `tripodctl traffic %s`", 100-percent, s.name())
	case percent < 100 && len(others) > 1 && !weighted:
		return nil, fmt.Errorf("all other clusters have weight 0. Use --weights to say which of them receives the remaining %d%% of the traffic", 100-percent)
	}
	s.Final = blend(outside, inside, float64(percent)/100)
	s.divide(steps)
	return s, nil
}

// divide finds the clusters whose share grows. A change that moves no traffic takes one step.
func (s *Shift) divide(steps int) {
	const roundingError = 1e-9
	s.Steps = 1
	before, after := s.fractions(s.Original, anyCluster), s.fractions(s.Final, anyCluster)
	for i, e := range s.service.Spec.Endpoints {
		if s.Counted[i] && after[i] > before[i]+roundingError {
			s.Steps, s.Receivers = max(steps, 1), append(s.Receivers, e.Cluster)
		}
	}
	slices.Sort(s.Receivers)
	s.Receivers = slices.Compact(s.Receivers)
}

// weightsAt interpolates shares, not weights: halfway between the weights 1:0 and 0:100, almost all traffic would have moved.
func (s *Shift) weightsAt(step int) []int32 {
	switch step {
	case 0:
		return s.Original
	case s.Steps:
		return s.Final
	}
	return blend(s.fractions(s.Original, anyCluster), s.fractions(s.Final, anyCluster), float64(step)/float64(s.Steps))
}

// SharesAt returns the division of traffic after a step. Step 0 is the start.
func (s *Shift) SharesAt(step int) routestatus.Shares {
	byCluster := map[string]float64{}
	for i, fraction := range s.fractions(s.weightsAt(step), anyCluster) {
		if s.Counted[i] {
			byCluster[s.service.Spec.Endpoints[i].Cluster] += fraction
		}
	}
	return routestatus.SharesOf(byCluster)
}

// LeavesDestination is false if every endpoint that can receive traffic ends with weight 0. Drivers ignore such weights.
func (s *Shift) LeavesDestination() bool {
	for i, weight := range s.Final {
		if s.Counted[i] && weight > 0 {
			return true
		}
	}
	return false
}

func anyCluster(string) bool { return true }

// fractions scales the weights in the selected clusters so that the counted endpoints add up to 1. If those all have
// weight 0, they share equally, as they do in a gateway.
func (s *Shift) fractions(weights []int32, selected func(cluster string) bool) []float64 {
	var total, count float64
	for i, e := range s.service.Spec.Endpoints {
		if s.Counted[i] && selected(e.Cluster) {
			total, count = total+float64(weights[i]), count+1
		}
	}
	fractions := make([]float64, len(weights))
	for i, e := range s.service.Spec.Endpoints {
		switch {
		case !selected(e.Cluster):
		case total > 0:
			fractions[i] = float64(weights[i]) / total
		case s.Counted[i]:
			fractions[i] = 1 / count
		}
	}
	return fractions
}

// blend returns the weights at a point from 0 to 1 between two divisions of traffic. They are percentages if that is
// exact, and hundredths of a percent otherwise. Rounding never removes an endpoint.
func blend(from, to []float64, point float64) []int32 {
	weights := make([]int32, len(from))
	for i := range weights {
		if fraction := from[i]*(1-point) + to[i]*point; fraction > 0 {
			weights[i] = int32(min(max(math.Round(fraction*10_000), 1), math.MaxInt32))
		}
	}
	if !slices.ContainsFunc(weights, func(w int32) bool { return w%100 != 0 }) {
		for i := range weights {
			weights[i] /= 100
		}
	}
	return weights
}

func weightsOf(g *v1alpha1.GlobalService) (weights []int32) {
	for _, e := range g.Spec.Endpoints {
		weights = append(weights, e.Weight)
	}
	return weights
}

func (s *Shift) indexesOf(cluster string) (indexes []int) {
	for i, e := range s.service.Spec.Endpoints {
		if e.Cluster == cluster {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func (s *Shift) name() string { return s.service.Namespace + "/" + s.service.Name }

func (s *Shift) noEndpoint(cluster string) error {
	return fmt.Errorf("GlobalService %s has no endpoint in cluster %s, only in %s", s.name(), cluster, strings.Join(routestatus.EndpointClusters(s.service), ", "))
}

func unhealthy(cluster string, reason routestatus.Exclusion) error {
	return fmt.Errorf("cluster %s cannot receive traffic (%s)", cluster, reason.Text())
}
