package guard

import "fmt"

// MayRelease lets only the open primary of epoch go on without a guard: any other copy would
// be a second writer, or lack writes.
func (m *Memory) MayRelease(epoch int64) error {
	if !m.Formed || m.Standby || m.Fenced || m.Torn || m.Closed != 0 || m.Held != epoch || m.Epoch != epoch {
		return fmt.Errorf("this replica is not the writable primary of epoch %d (its latest epoch is %d, and it was last the "+
			"primary at epoch %d): only the primary can keep running without a guard",
			epoch, m.Epoch, m.Held)
	}
	return nil
}
