// Package workload is a seeded application for PostgreSQL, MariaDB and MySQL, and the checker of what it
// leaves behind. Besides rows, it changes schemas, views, routines, triggers, events, sequences
// and accounts, and it can use two-phase commits.
//
// Each client owns the objects whose names begin with its prefix, and sends one operation at a
// time. So the acknowledged operations determine the client's data exactly, except for at most
// one operation whose answer was lost. [Workload.Verify] compares the primary with that record,
// and [Diff] compares a replica with the primary.
//
// The package imports nothing of Tripod and ignores replication positions: it reads catalogs and
// rows through plain SQL. A seed fixes each client's sequence of operations, but not the timing.
package workload
