// Package dirtyset tells a slow consumer which keys have changed, without blocking the producer.
package dirtyset

import (
	"maps"
	"slices"
	"sync"
)

// Set holds each changed key once. It is safe for concurrent use by many producers and one consumer.
type Set struct {
	ready chan struct{}
	mu    sync.Mutex
	keys  map[string]bool
}

// New returns an empty set.
func New() *Set { return &Set{ready: make(chan struct{}, 1), keys: map[string]bool{}} }

// Add marks keys as changed. It wakes the consumer even if there are none.
func (s *Set) Add(keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		s.keys[key] = true
	}
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// Ready receives a value after Add.
func (s *Set) Ready() <-chan struct{} { return s.ready }

// Take empties the set, and returns its keys in sorted order.
func (s *Set) Take() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Sorted(maps.Keys(s.keys))
	s.keys = map[string]bool{}
	return keys
}
