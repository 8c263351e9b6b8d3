package walserver

import (
	"encoding/binary"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
)

const (
	// chunkBytes is the size of a walsender's messages. It divides every segment size.
	chunkBytes        = 128 << 10
	keepaliveInterval = 500 * time.Millisecond
)

// postgresEpoch is the origin of the protocol's timestamps.
var postgresEpoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// WAL is one timeline in a pg_wal directory, up to End.
type WAL struct {
	Directory   string
	SystemID    string
	Timeline    int64
	End         wal.LSN
	SegmentSize int64
}

// Segment returns the path of the file that contains a position.
func (w WAL) Segment(at wal.LSN) string {
	return filepath.Join(w.Directory, fmt.Sprintf("%08X%08X%08X", w.Timeline, uint64(at)>>32, int64(uint32(at))/w.SegmentSize))
}

// answer executes the commands of an authenticated client.
func (w WAL) answer(c session) error {
	for {
		message, err := c.backend.Receive()
		query, ok := message.(*pgproto3.Query)
		if err != nil || !ok {
			return err
		}
		if query.String != "IDENTIFY_SYSTEM" {
			return w.startReplication(c, query.String)
		}
		columns := &pgproto3.RowDescription{}
		for _, name := range []string{"systemid", "timeline", "xlogpos", "dbname"} {
			columns.Fields = append(columns.Fields, pgproto3.FieldDescription{Name: []byte(name), DataTypeOID: pgtype.TextOID, DataTypeSize: -1, TypeModifier: -1})
		}
		row := &pgproto3.DataRow{Values: [][]byte{[]byte(w.SystemID), strconv.AppendInt(nil, w.Timeline, 10), []byte(w.End.String()), nil}}
		if err := c.send(columns, row, &pgproto3.CommandComplete{CommandTag: []byte("IDENTIFY_SYSTEM")}, &pgproto3.ReadyForQuery{TxStatus: 'I'}); err != nil {
			return err
		}
	}
}

func (w WAL) startReplication(c session, command string) error {
	var position string
	var timeline int64
	if _, err := fmt.Sscanf(command, "START_REPLICATION %s TIMELINE %d", &position, &timeline); err != nil {
		return c.refuse(notSupported, "tripod-guard serves this standby's WAL, and does not support the command %q", command)
	}
	from, err := wal.ParseLSN(position)
	if err != nil || timeline != w.Timeline || from > w.End {
		return c.refuse(notSupported, "cannot stream from %s on timeline %d, because this standby's WAL ends at %v on timeline %d",
			position, timeline, w.End, w.Timeline)
	}
	if err := c.conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	if err := c.send(&pgproto3.CopyBothResponse{}); err != nil {
		return err
	}
	// The client's status messages are discarded. It would stop reading if it could not send them.
	disconnected := make(chan struct{})
	go func() {
		defer close(disconnected)
		_, _ = io.Copy(io.Discard, c.conn)
	}()
	defer func() { c.conn.Close(); <-disconnected }()
	return w.stream(c, from, disconnected)
}

// stream sends the WAL, and then keepalives until the client disconnects.
func (w WAL) stream(c session, from wal.LSN, disconnected <-chan struct{}) error {
	for from < w.End {
		data, err := w.read(from)
		if err != nil {
			return c.refuse(undefinedFile, "cannot read the requested WAL: %v", err)
		}
		if err := c.send(&pgproto3.CopyData{Data: append(header('w', from, w.End), data...)}); err != nil {
			return err
		}
		from += wal.LSN(len(data))
	}
	for {
		const noReplyRequested = 0
		if err := c.send(&pgproto3.CopyData{Data: append(header('k', w.End), noReplyRequested)}); err != nil {
			return err
		}
		select {
		case <-time.After(keepaliveInterval):
		case <-disconnected:
			return nil
		}
	}
}

// read returns the WAL from a position to the end of its chunk.
func (w WAL) read(from wal.LSN) ([]byte, error) {
	file, err := nofollow.Open(w.Segment(from))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data := make([]byte, min(w.End-from, chunkBytes-from%chunkBytes))
	_, err = file.ReadAt(data, int64(from)%w.SegmentSize)
	return data, err
}

// header starts a replication message: its type, its positions and the sender's time.
func header(kind byte, positions ...wal.LSN) []byte {
	message := []byte{kind}
	for _, position := range positions {
		message = binary.BigEndian.AppendUint64(message, uint64(position))
	}
	return binary.BigEndian.AppendUint64(message, uint64(time.Since(postgresEpoch).Microseconds()))
}
