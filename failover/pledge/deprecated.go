package pledge

import (
	"maps"
	"slices"
)

// Given returns the clusters that have given a pledge, which may have expired.
//
// Deprecated: no decision may depend on it.
func (c *Collector) Given() []string { return slices.Sorted(maps.Keys(c.given)) }
