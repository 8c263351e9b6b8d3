// Package pgroles has the queries with which an import and a new cell copy the roles and settings of a PostgreSQL database.
// They omit the roles of PostgreSQL and of Tripod, and never make a role a superuser.
package pgroles

import _ "embed" // the queries

// Grants returns the statements that copy role attributes, memberships and database privileges.
//
//go:embed grants.sql
var Grants string

// Settings returns each Setting of the database and of the roles as JSON.
//
//go:embed settings.sql
var Settings string

// Setting is an ALTER DATABASE or ALTER ROLE statement. Only its first part may be printed, because the value can be a secret.
type Setting struct{ Statement, Value string }

// SQL returns the whole statement.
func (s Setting) SQL() string { return s.Statement + " = " + s.Value }
