package guard

import "errors"

// MayRelease lets only the open primary of epoch go on without a guard: any other copy would
// be a second writer, or lack writes.
func (m *Memory) MayRelease(epoch int64) error {
	if !m.Formed || m.Standby || m.Fenced || m.Torn || m.Closed != 0 || m.Held != epoch || m.Epoch != epoch {
		return errors.New("tripod-guard can be removed only from the current primary, " +
			"and this replica is not the writable primary. Check which cluster runs the primary in the Dataset's status")
	}
	return nil
}
