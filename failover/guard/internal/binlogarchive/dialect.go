// Package binlogarchive implements archiver.Driver for MariaDB and MySQL. DESIGN.md describes the objects in a store and the invariants.
package binlogarchive

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
)

// Dialect holds what MariaDB and MySQL differ in.
type Dialect struct {
	// Product is MariaDB or MySQL.
	Product string
	Format  Format
	// Committed asks a primary how far its commits have finished their wait for the standby.
	Committed func(context.Context, *server.Client) (Committed, error)
	// Backup copies the database to the job's Output, or to its Directory. In that case, Pack writes the directory to the output.
	Backup func(context.Context, BackupJob) (BinlogPosition, error)
	Pack   func(directory string, output io.Writer) error
	// BackupWaits reports which sessions a running backup delays.
	BackupWaits func(context.Context, *server.Client) (BackupWaits, error)
	// Extract turns the output of Backup into a data directory. The directory exists, and is empty.
	Extract func(ctx context.Context, programs string, backup io.Reader, directory string) error
	// Server describes a server on the place's data directory that writes no binlog, and does not start replication.
	Server func(*mysqlfamily.Place) process.Spec
	// Applied returns a test for the transactions that the server has replayed, also before a restart.
	Applied func(context.Context, *server.Client) (func(GTID) bool, error)
	// Replay starts the replication SQL thread, and no receiver, at an offset of the relay log of that name.
	Replay func(ctx context.Context, db *server.Client, file string, offset int64) error
	// BeginHistory starts the restored server with a binlog and these further arguments, replaces its GTIDs by one new
	// transaction, and shuts it down.
	BeginHistory func(ctx context.Context, p *mysqlfamily.Place, arguments []string) error
	// AtomicReplay is true if a crash cannot separate a replayed change from the record of its GTID.
	AtomicReplay bool
}

// Format describes a product's GTIDs and the events that carry them.
type Format struct {
	// Separator stands between a GTID's source and its number.
	Separator string
	// Cumulative is true if a GTID implies all lower numbers of its source.
	Cumulative bool
	// StampsCommits is true if the binlog records when a transaction committed, and not just when its last statement began.
	StampsCommits bool
	// ParseSet and FormatSet convert the product's text form of a set of GTIDs.
	ParseSet  func(string) (gtidset.Set, error)
	FormatSet func(gtidset.Set) string
	// PreviousEvent is the type of the event that lists the GTIDs of earlier files, and Previous decodes its body.
	PreviousEvent byte
	Previous      func(body []byte) (gtidset.Set, error)
	// RelayLogPrevious is the body of that event in a relay log. It is nil if a relay log needs none.
	RelayLogPrevious []byte
	// Begin decodes an event that begins a transaction. It returns false for any other event.
	Begin func(Event) (Begin, bool, error)
}

// GTID names a transaction. Source is a key of a gtidset.Set: a server's UUID in MySQL, and DOMAIN-SERVER in MariaDB.
type GTID struct {
	Source string `json:"source"`
	Number int64  `json:"number"`
}

// Begin is the first event of a transaction.
type Begin struct {
	GTID
	// Time is the latest commit time that the event's timestamp can stand for.
	Time time.Time
	// Bytes is the transaction's length. If it is zero, the transaction ends with its commit, or with its first statement if it is Standalone.
	Bytes      int64
	Standalone bool
}

// BinlogPosition is an offset in a binlog file of the data directory. It is zero if the product cannot tell it.
type BinlogPosition struct {
	File   string
	Offset int64
}

// Committed has either the end of the last commit or the set of all commits.
type Committed struct {
	BinlogPosition
	Executed gtidset.Set
}

// BackupJob is the input of Dialect.Backup.
type BackupJob struct {
	Programs string
	Login    server.Login
	// Directory is empty, is on the volume, and belongs to the database's user.
	Directory string
	// FreeBytes is how much the backup may write to Directory.
	FreeBytes int64
	Output    io.Writer
}

// BackupWaits describes the sessions that wait for a backup.
type BackupWaits struct {
	// Clients is true if a client's statement waits. The backup then no longer waits for the store.
	Clients bool
	// Guard is true if a clone, a shutdown or a statement of the guard waits. The backup is then canceled.
	Guard bool
}

func (f Format) add(set gtidset.Set, id GTID) {
	if f.Cumulative {
		set.Add(id.Source, 1, id.Number)
	} else {
		set.Add(id.Source, id.Number, id.Number)
	}
}

func (f Format) formatGTID(id GTID) string { return fmt.Sprint(id.Source, f.Separator, id.Number) }

func (f Format) parseGTID(text string) (GTID, error) {
	i := strings.LastIndex(text, f.Separator)
	number, err := strconv.ParseInt(text[i+1:], 10, 64)
	if i <= 0 || err != nil {
		return GTID{}, fmt.Errorf("%.100q is not a GTID", text)
	}
	return GTID{Source: strings.ToLower(text[:i]), Number: number}, nil
}

func has(set gtidset.Set, id GTID) bool { return set.Has(id.Source, id.Number) }

// clone returns a set that is not nil.
func clone(set gtidset.Set) gtidset.Set { return set.Union(nil) }

// unrelated is true for two histories without a common transaction. One of them is then that of a restored database.
func unrelated(a, b gtidset.Set) bool { return len(a) > 0 && len(b) > 0 && a.Subtract(b).Contains(a) }
