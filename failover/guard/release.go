package guard

import "fmt"

// MayRelease lets only the open primary of epoch go on without a guard: any other copy would
// be a second writer, or lack writes.
func (m *Memory) MayRelease(epoch int64) error {
	if !m.Formed || m.Standby || m.Fenced || m.Torn || m.Closed != 0 || m.Held != epoch || m.Epoch != epoch {
		return fmt.Errorf("tripod-guard can be removed only from the current primary, "+
			"and this replica is not the writable primary (the dataset is at failover epoch %d; the replica has seen epoch %d and was last primary at epoch %d)",
			epoch, m.Epoch, m.Held)
	}
	return nil
}
