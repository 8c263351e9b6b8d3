// Package archive describes the continuous archive of a database: its base backups and its WAL or binlogs in S3 stores.
// The hub, the agent, the archiver and the CLI share these types. docs/decisions/0073-continuous-archiving.md has the design.
package archive
