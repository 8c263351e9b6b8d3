// Package drivertest runs package conformance as a test: a driver's own tests do so against the
// real software, in process or behind a socket.
package drivertest

import (
	"context"
	"testing"

	"tripod.dev/tripod/failover/driver/conformance"
)

// Rig is a dataset with one copy that nothing has happened to yet.
type Rig = conformance.Rig

// Run makes a subtest of each rule.
func Run(ctx context.Context, t *testing.T, r Rig) {
	for result := range conformance.Run(ctx, r) {
		t.Run(result.Rule, func(t *testing.T) {
			switch result.Verdict {
			case conformance.Failed:
				t.Error(result.Found)
			case conformance.Skipped:
				t.Skip(result.Found)
			}
		})
	}
}
