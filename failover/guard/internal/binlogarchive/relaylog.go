package binlogarchive

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
)

func relayFileName(number int) string { return fmt.Sprintf("relay.%06d", number) }

// relayWriter writes a relay log with one file for each original binlog file. The transactions of two servers can have the same XID,
// and MySQL 8.4 silently truncates a relay log file at a repeated one.
type relayWriter struct {
	format    Format
	directory string
	files     int
	bytes     int64

	preamble []byte
	file     *os.File
	buffer   *bufio.Writer
}

// continueWith precedes each transaction, with the preamble of that transaction's binlog file.
func (w *relayWriter) continueWith(preamble []byte) (err error) {
	if bytes.Equal(preamble, w.preamble) {
		return nil
	}
	if err := w.Close(); err != nil {
		return err
	}
	if w.file, err = nofollow.Create(filepath.Join(w.directory, relayFileName(w.files+1))); err != nil {
		return err
	}
	w.files, w.preamble, w.buffer = w.files+1, preamble, bufio.NewWriterSize(w.file, 1<<16)
	if _, err = w.Write(preamble); err == nil && w.format.RelayLogPrevious != nil {
		_, err = w.Write(encodeEvent(w.format.PreviousEvent, w.format.RelayLogPrevious))
	}
	return err
}

func (w *relayWriter) Write(p []byte) (int, error) {
	w.bytes += int64(len(p))
	return w.buffer.Write(p)
}

func (w *relayWriter) Close() (err error) {
	if w.file != nil {
		err, w.file = errors.Join(w.buffer.Flush(), w.file.Close()), nil
	}
	return err
}
