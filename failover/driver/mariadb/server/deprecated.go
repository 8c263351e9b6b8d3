// Package server keeps released names compiling.
//
// Deprecated: the code is part of the implementation of the MariaDB and MySQL drivers.
package server

import (
	"context"

	moved "tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// These constants have the implementation's values.
const (
	CannotApply     = moved.CannotApply
	Mark            = moved.Mark
	MonitorUser     = moved.MonitorUser
	Name            = moved.Name
	ReplicationUser = moved.ReplicationUser
	StandbyPrefix   = moved.StandbyPrefix
	Unclean         = moved.Unclean
	UserTables      = moved.UserTables
)

// These types are aliases.
type (
	Client      = moved.Client
	Login       = moved.Login
	Replication = moved.Replication
	Row         = moved.Row
	State       = moved.State
	Version     = moved.Version
)

// Acknowledge forwards to the implementation.
func Acknowledge(ctx context.Context, l Login, file string, offset int64) error {
	return moved.Acknowledge(ctx, l, file, offset)
}

// CheckOption forwards to the implementation.
func CheckOption(name, value string) error { return moved.CheckOption(name, value) }

// Connect forwards to the implementation.
func Connect(ctx context.Context, l Login, passwords []string) (c *Client, password string, err error) {
	return moved.Connect(ctx, l, passwords)
}

// ErrorNumber forwards to the implementation.
func ErrorNumber(err error) int { return moved.ErrorNumber(err) }

// Open forwards to the implementation.
func Open(l Login) *Client { return moved.Open(l) }

// Options forwards to the implementation.
func Options(parameters map[string]string) map[string]string { return moved.Options(parameters) }

// ParseVersion forwards to the implementation.
func ParseVersion(text string) (Version, error) { return moved.ParseVersion(text) }

// PasswordHash forwards to the implementation.
func PasswordHash(password string) string { return moved.PasswordHash(password) }

// Quote forwards to the implementation.
func Quote(names ...string) string { return sqlquote.MySQLIdentifier(names...) }

// RandomPassword forwards to the implementation.
func RandomPassword() string { return moved.RandomPassword() }

// WrongPassword forwards to the implementation.
func WrongPassword(err error) bool { return moved.WrongPassword(err) }
