package guard

import (
	"context"
	"fmt"
	"math/bits"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Stager keeps a copy of a restored database on the volume, until the hub promotes or discards it. Only Install is called by
// the guard's worker. The other methods may be called at any moment.
type Stager interface {
	// Run carries out the requests until ctx ends.
	Run(ctx context.Context)
	// Request does not block.
	Request(dataset string, request *agentv1.StageRestore) error
	// Staged does not block, and returns a new message.
	Staged() *agentv1.RestoreStaging
	// Install moves the stopped database aside, and puts the copy with this ID in its place. It can be repeated after a crash.
	// With an error, changed is true if the data directory may have been moved.
	Install(id string, epoch int64) (changed bool, err error)
}

// installRestore marks the replica as unusable first, so that nothing starts a data directory whose origin is unknown.
func (g worker) installRestore(epoch int64, id string) error {
	var wasTorn bool
	g.set(func() { wasTorn, g.core.memory.Torn = g.core.memory.Torn, true })
	changed, err := false, g.save()
	if err == nil {
		changed, err = g.parts.Stager.Install(id, epoch)
	}
	g.set(func() {
		if g.core.memory.Torn = wasTorn || changed; err == nil {
			g.core.memory.installed(id)
		}
	})
	return err
}

// withFreeSpace keeps four significant bits of the free space, because the agent sends an observation whenever it changes.
func withFreeSpace(staging *agentv1.RestoreStaging, free int64) *agentv1.RestoreStaging {
	if staging != nil {
		dropped := max(0, bits.Len64(uint64(free))-4)
		staging.FreeBytes = free >> dropped << dropped
	}
	return staging
}

// noStager is the Stager of a database without continuous archives.
type noStager struct{}

var errNoStager = fmt.Errorf("a restored database cannot replace this kind of database: %w", ErrRefused)

func (noStager) Run(context.Context)                         {}
func (noStager) Request(string, *agentv1.StageRestore) error { return errNoStager }
func (noStager) Staged() *agentv1.RestoreStaging             { return nil }
func (noStager) Install(string, int64) (bool, error)         { return false, errNoStager }
