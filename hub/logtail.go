package hub

import "sync"

// This file keeps the end of a member's log in memory, for support bundles.

// maxBytes is the size of each of the two halves that are kept.
const maxBytes = 1 << 20

// logBuffer is an io.Writer that keeps between one and two MiB of whole writes. It is safe for concurrent use.
type logBuffer struct {
	mu             sync.Mutex
	older, current []byte
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.current) >= maxBytes {
		b.older, b.current = b.current, b.older[:0]
	}
	b.current = append(b.current, line...)
	return len(line), nil
}

// String returns what is kept, oldest first.
func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.older) + string(b.current)
}
