// Package exhaustive divides slow tests into a sample for `make test` and the whole for
// `make test-exhaustive`, which `make qualify` runs.
package exhaustive

import (
	"os"
	"testing"
)

// Enabled reports whether every seed and variant is to run.
func Enabled() bool { return os.Getenv("TRIPOD_EXHAUSTIVE") != "" }

// Only skips the test unless Enabled. Some other test must cover its feature in `make test`.
func Only(tb testing.TB) {
	tb.Helper()
	if !Enabled() {
		tb.Skip("`make test-exhaustive` runs it")
	}
}

// Choose returns whole if Enabled, and otherwise sample.
func Choose[T any](sample, whole T) T {
	if Enabled() {
		return whole
	}
	return sample
}
