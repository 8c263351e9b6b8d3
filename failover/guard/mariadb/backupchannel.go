package mariadb

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// A backup travels over an ordinary SQL session of the replication user, so it needs no port or credentials of its own.
//
//  1. The recipient requests a backup by taking the named lock backupRequestLock. A source serves one request at a time.
//  2. The source's guard writes the backup as numbered chunk files, whose names begin with the ID of that session.
//  3. The recipient reads each chunk with a stored function that can open only the files of the calling session.
//  4. The recipient holds a named lock for the chunk that it needs next, and the guard deletes the chunks before that one.
//
// No step writes to a table, so the channel also works on a read-only replica, and while the backup blocks commits.

const (
	backupRequestLock = "tripod.backup"
	// backupOffered finds the function only if the guard has created it for this start of the server, which has a new server ID.
	backupOffered = "SELECT 1 FROM mysql.proc WHERE concat(db, '.', name) = '" + mysqlfamily.BackupFunction + "' AND comment = @@GLOBAL.server_id"

	maxChunkBytes = 8 << 20
	// spoolWindow is how many chunks the source normally keeps for the recipient.
	spoolWindow = 8
	// chunkTimeout is how long the transfer of one chunk may take.
	chunkTimeout = 2 * time.Minute
	chunkPoll    = 50 * time.Millisecond
)

// The first byte of a chunk says what follows.
const (
	dataChunk   = 'D' // a part of the output of mariadb-backup
	resultChunk = 'R' // a backupResult as JSON, which ends the backup
)

// errTransferInterrupted means that the connection between the recipient and the source has failed.
var errTransferInterrupted = errors.New("the transfer of the backup was interrupted")

// backupResult is the last chunk of a backup.
type backupResult struct {
	// Position is the GTID position of the backup.
	Position string `json:"position,omitempty"`
	// Unlocked is true if commits were not blocked, so that the backup may hold transactions that must be rolled back.
	Unlocked bool `json:"unlocked,omitempty"`
	// NeedsDump says why the source cannot be cloned physically, and Error why the backup has failed.
	NeedsDump string `json:"needsDump,omitempty"`
	Error     string `json:"error,omitempty"`
}

func chunkName(session, number int64) string { return fmt.Sprintf("%d.%d", session, number) }

func chunkLock(session, number int64) string {
	return backupRequestLock + "." + chunkName(session, number)
}

func (p *place) spoolDirectory() string { return p.Volume.Path("run", "backup") }

// createBackupFunction works outside the binlog. Comparisons between replicas ignore the routines of the schema mysql.
func (p *place) createBackupFunction(ctx context.Context, db *server.Client) error {
	session, err := db.Session(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	var serverID string
	if err := session.QueryRowContext(ctx, "SELECT @@GLOBAL.server_id").Scan(&serverID); err != nil {
		return err
	}
	for _, statement := range []string{"SET sql_mode = ''",
		fmt.Sprintf("CREATE OR REPLACE FUNCTION %s (number bigint) RETURNS longblob SQL SECURITY DEFINER COMMENT '%s' "+
			"RETURN LOAD_FILE(concat(x'%x', '/', CONNECTION_ID(), '.', number))", mysqlfamily.BackupFunction, serverID, p.spoolDirectory()),
		"GRANT EXECUTE ON FUNCTION " + mysqlfamily.BackupFunction + " TO " + server.ReplicationUser,
	} {
		if _, err := session.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// spool is the source's end of the channel. One goroutine may write to it while another one prunes it.
type spool struct {
	*place
	db        *server.Client
	recipient int64
	// written and deleted count chunks.
	written, deleted atomic.Int64
	// urgent lifts the window, so that a slow recipient does not prolong the locks of a backup.
	urgent atomic.Bool
	// progressed is when prune last found that no chunk was overdue.
	progressed time.Time
}

func (s *spool) path(number int64) string {
	return filepath.Join(s.spoolDirectory(), chunkName(s.recipient, number))
}

// fill copies a stream into chunks.
func (s *spool) fill(ctx context.Context, stream io.Reader) error {
	limit, err := s.db.Row(ctx, "SELECT @@GLOBAL.max_allowed_packet AS bytes")
	if err != nil {
		return err
	}
	chunk := make([]byte, min(maxChunkBytes, limit.Int("bytes")/2))
	chunk[0] = dataChunk
	for {
		n, err := io.ReadFull(stream, chunk[1:])
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
			err = retry.Poll(ctx, chunkPoll, func() (bool, error) { return s.hasSpace(), nil })
		}
		if err == nil {
			err = s.write(chunk[:1+n])
		}
		if err != nil {
			return err
		}
	}
}

// hasSpace keeps a tenth of the volume free when it exceeds the window.
func (s *spool) hasSpace() bool {
	size, free := (&mysqlfamily.Gauge{Place: s.Place}).Room()
	return s.written.Load()-s.deleted.Load() < spoolWindow || s.urgent.Load() && free > size/10
}

func (s *spool) write(chunk []byte) error {
	// LOAD_FILE reads only world-readable files. The directory keeps other users out.
	temporary := filepath.Join(s.spoolDirectory(), "partial")
	if err := errors.Join(nofollow.WriteFile(temporary, chunk, 0o644), nofollow.Chmod(temporary, 0o644)); err != nil {
		return err
	}
	if err := os.Rename(temporary, s.path(s.written.Load())); err != nil {
		return err
	}
	s.written.Add(1)
	return nil
}

func (s *spool) writeResult(result backupResult) error {
	content, _ := json.Marshal(result) // strings and a boolean
	return s.write(append([]byte{resultChunk}, content...))
}

// prune deletes the chunks that the recipient has read. done is true if the recipient has disconnected.
func (s *spool) prune(ctx context.Context) (done bool, err error) {
	for {
		oldest := s.deleted.Load()
		row, err := s.db.Row(ctx, "SELECT IS_USED_LOCK(?) AS recipient, IS_FREE_LOCK(?) AS passed", backupRequestLock, chunkLock(s.recipient, oldest))
		switch {
		case err != nil || row.Int("recipient") != s.recipient:
			return true, err
		case oldest == s.written.Load():
			s.progressed = time.Now()
			return false, nil
		case row.Int("passed") == 0 && time.Since(s.progressed) > chunkTimeout:
			return true, fmt.Errorf("the recipient has read nothing for %v", chunkTimeout)
		case row.Int("passed") == 0:
			return false, nil
		}
		if err := os.Remove(s.path(oldest)); err != nil {
			return true, err
		}
		s.deleted.Add(1)
		s.progressed = time.Now()
	}
}

// download is the recipient's end of the channel.
type download struct {
	session *sql.Conn
	id      int64
}

// fetchBackup requests a backup from a source, and writes it to out. The result is the zero value if the transfer has failed.
func fetchBackup(ctx context.Context, source server.Login, out io.Writer) (result backupResult, err error) {
	client := server.Open(source)
	defer client.Close()
	var d download
	if d.session, err = client.Session(ctx); err != nil {
		return result, fmt.Errorf("%w: %w", errTransferInterrupted, err)
	}
	defer d.session.Close()
	err = d.request(ctx)
	for number := int64(0); err == nil; number++ {
		var chunk []byte
		if chunk, err = d.read(ctx, number); err != nil {
			break
		}
		if chunk[0] == resultChunk {
			err = json.Unmarshal(chunk[1:], &result)
			return result, err
		}
		if _, err := out.Write(chunk[1:]); err != nil {
			return result, err
		}
	}
	if server.ErrorNumber(err) == 0 {
		err = fmt.Errorf("%w: %w", errTransferInterrupted, err)
	}
	return result, err
}

func (d *download) query(ctx context.Context, into any, query string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()
	return d.session.QueryRowContext(ctx, "SET STATEMENT max_statement_time = 0 FOR "+query, args...).Scan(into)
}

// request waits until the source has no other recipient.
func (d *download) request(ctx context.Context) error {
	if err := d.query(ctx, &d.id, "SELECT CONNECTION_ID()"); err != nil {
		return err
	}
	if err := d.advance(ctx, 0); err != nil {
		return err
	}
	return retry.Poll(ctx, mysqlfamily.PollInterval, func() (taken bool, err error) {
		err = d.query(ctx, &taken, "SELECT GET_LOCK(?, 0)", backupRequestLock)
		return taken, err
	})
}

// advance tells the source that the chunks before number may be deleted.
func (d *download) advance(ctx context.Context, number int64) error {
	return d.query(ctx, new(sql.NullInt64), "SELECT IF(GET_LOCK(?, 0), RELEASE_LOCK(?), 0)", chunkLock(d.id, number), chunkLock(d.id, number-1))
}

// read waits until the source has written the chunk.
func (d *download) read(ctx context.Context, number int64) (chunk []byte, err error) {
	err = retry.Poll(ctx, chunkPoll, func() (bool, error) {
		err := d.query(ctx, &chunk, "SELECT "+mysqlfamily.BackupFunction+"(?)", number)
		return len(chunk) > 0, err
	})
	if err != nil {
		return nil, err
	}
	return chunk, d.advance(ctx, number+1)
}
