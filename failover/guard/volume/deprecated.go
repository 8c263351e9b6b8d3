package volume

import (
	"os"

	"tripod.dev/tripod/internal/durable"
)

// SyncDir has moved.
//
// Deprecated: it is an implementation detail of Tripod.
func SyncDir(path string) error {
	return durable.SyncDir(path)
}

// WriteFile has moved.
//
// Deprecated: it is an implementation detail of Tripod.
func WriteFile(path string, data []byte, mode os.FileMode) error {
	return durable.WriteFile(path, data, mode)
}
