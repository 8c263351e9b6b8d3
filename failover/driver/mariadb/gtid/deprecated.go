// Package gtid keeps released names compiling.
//
// Deprecated: the code is part of the implementation of the MariaDB driver.
package gtid

import moved "tripod.dev/tripod/internal/mysql/gtid"

// These types are aliases.
type (
	History = moved.History
	ID      = moved.ID
)

// Parse forwards to the implementation.
func Parse(text string) (History, error) { return moved.Parse(text) }
