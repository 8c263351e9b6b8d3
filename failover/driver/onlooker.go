package driver

import "context"

// Onlooker is an Unfenced driver whose copies need not listen at an address: the cluster's own
// API shows whether anything could write to them.
type Onlooker interface {
	// Unused looks at that API, and not at the storage or at what the driver remembers. It
	// returns how it is known that nothing writes, or fails. The proof is empty for a dataset
	// of which the API shows nothing.
	Unused(ctx context.Context, d Dataset) (proof string, err error)
}
