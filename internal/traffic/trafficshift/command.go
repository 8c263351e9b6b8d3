package trafficshift

import (
	"fmt"
	"strconv"
	"strings"

	"tripod.dev/tripod/internal/traffic/routestatus"
)

// ParseWeights reads the value of --weights, such as north-1=0,north-2=3:1.
func ParseWeights(items []string) (map[string][]int32, error) {
	weights := map[string][]int32{}
	for _, item := range items {
		cluster, values, _ := strings.Cut(item, "=")
		if weights[cluster] != nil {
			return nil, fmt.Errorf("--weights names cluster %s twice", cluster)
		}
		for value := range strings.SplitSeq(values, ":") {
			weight, err := strconv.ParseUint(value, 10, 31)
			if err != nil || cluster == "" {
				return nil, fmt.Errorf("%q in --weights is not CLUSTER=WEIGHT with a whole number of 0 or more, for instance north-1=90", item)
			}
			weights[cluster] = append(weights[cluster], int32(weight))
		}
	}
	return weights, nil
}

// UndoCommand restores the original weights at once, whatever the health of the clusters.
func (s *Shift) UndoCommand() string { return s.command(s.Original, 1) + " --force" }

// ContinueCommand makes the remaining steps. It names every cluster, because the steps so far have rescaled all weights.
func (s *Shift) ContinueCommand() string { return s.command(s.Final, max(s.Steps-s.Step, 1)) }

func (s *Shift) command(weights []int32, steps int) string {
	var items []string
	for _, cluster := range routestatus.EndpointClusters(s.service) {
		var values []string
		for _, i := range s.indexesOf(cluster) {
			values = append(values, fmt.Sprint(weights[i]))
		}
		items = append(items, cluster+"="+strings.Join(values, ":"))
	}
	return fmt.Sprintf("tripodctl traffic shift %s --weights %s --steps %d", s.name(), strings.Join(items, ","), steps)
}
