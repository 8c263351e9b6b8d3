package guard

import "fmt"

// MayRelease lets only the open primary of epoch go on without a guard: any other copy would
// be a second writer, or lack writes.
func (m *Memory) MayRelease(epoch int64) error {
	if !m.Formed || m.Standby || m.Fenced || m.Torn || m.Closed != 0 || m.Held != epoch || m.Epoch != epoch {
		return fmt.Errorf("the guard can be removed only from the primary, and this replica is not the writable primary (current epoch %d, "+
			"epoch known to the replica %d, its last epoch as primary %d)",
			epoch, m.Epoch, m.Held)
	}
	return nil
}
