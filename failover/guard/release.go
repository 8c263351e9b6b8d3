package guard

import "fmt"

// MayRelease lets only the open primary of epoch go on without a guard: any other copy would
// be a second writer, or lack writes.
func (m *Memory) MayRelease(epoch int64) error {
	if !m.Formed || m.Standby || m.Fenced || m.Torn || m.Closed != 0 || m.Held != epoch || m.Epoch != epoch {
		return fmt.Errorf("this copy is not the open primary of epoch %d (it knows epoch %d, and was the primary of %d): only the primary goes on without a guard",
			epoch, m.Epoch, m.Held)
	}
	return nil
}
