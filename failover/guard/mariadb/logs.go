package mariadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/failover/driver/mariadb/gtid"
	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/durable"
)

// Names in the copy's folder.
const (
	binaryLogs = "binlog"
	relayLogs  = "relay"
	// salvaged holds what a replica had received and not applied when it ended.
	salvaged = "tripod.salvaged"
)

// series lists the files of a log, the oldest first.
func (p *place) series(name string) ([]string, error) {
	entries, err := os.ReadDir(p.data())
	var files []string
	for _, entry := range entries {
		if numbered, _ := filepath.Match(name+".[0-9]*[0-9]", entry.Name()); numbered && entry.Type().IsRegular() {
			files = append(files, p.data(entry.Name()))
		}
	}
	slices.SortFunc(files, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	return files, err
}

// ownLog is what the binary log of a stopped copy says.
type ownLog struct {
	history gtid.History
	unclean bool
}

// readLog reads the last file that has a beginning.
func (p *place) readLog(ctx context.Context) (own ownLog, err error) {
	files, err := p.series(binaryLogs)
	if err != nil {
		return own, err
	}
	for _, file := range slices.Backward(files) {
		var last gtid.ID
		var written gtid.History
		log := binlog.Log{Whole: func(id gtid.ID, _ []byte) error {
			if id.Server != last.Server {
				written = written.With(last)
			}
			last = id
			return nil
		}}
		if err := log.Read(ctx, file); err != nil {
			return own, err
		}
		own.history, own.unclean = log.Before, own.unclean || log.InUse
		for _, id := range written.With(last) {
			own.history = own.history.With(id)
		}
		if log.Begun && len(own.history) > 0 {
			return own, own.history.Validate()
		}
	}
	return own, fmt.Errorf("%s has no binary log that tells what the copy holds", p.data())
}

// readUnapplied shows each transaction after held that the copy has received, in order, and returns
// the history with these.
func (p *place) readUnapplied(ctx context.Context, held gtid.History, show func(format, events []byte) error) (gtid.History, error) {
	files, err := p.series(relayLogs)
	if exists(p.data(salvaged)) {
		files = slices.Insert(files, 0, p.data(salvaged))
	}
	var log binlog.Log
	log.Whole = func(id gtid.ID, events []byte) error {
		switch end := held.End(); {
		case id.Sequence <= end.Sequence:
			return nil
		case id.Sequence > end.Sequence+1:
			return fmt.Errorf("the relay log goes on with %s after %s: it is damaged, empty the volume to have it copied afresh", id, end)
		}
		held = held.With(id)
		return show(log.Format, events)
	}
	for _, file := range files {
		if err == nil {
			err = log.Read(ctx, file)
		}
	}
	return held, err
}

// salvage moves what the stopped copy has received and not applied into a file of the guard's,
// and returns all that the copy holds. A replica by GTID would throw its relay log away, with
// transactions that it has confirmed.
func (p *place) salvage(ctx context.Context) (gtid.History, error) {
	own, err := p.readLog(ctx)
	if err != nil {
		return nil, err
	}
	file, err := os.Create(p.data(salvaged + ".new"))
	if err != nil {
		return nil, err
	}
	begun := false
	held, err := p.readUnapplied(ctx, own.history, func(format, events []byte) error {
		if !begun {
			begun, events = true, slices.Concat([]byte(binlog.Magic), format, events)
		}
		_, err := file.Write(events)
		return err
	})
	if err := errors.Join(err, file.Sync(), file.Close(), p.own(file.Name())); err != nil {
		return nil, fmt.Errorf("salvage the relay log: %w", err)
	}
	if err := durable.Rename(file.Name(), p.data(salvaged)); err != nil {
		return nil, err
	}
	relays, err := p.series(relayLogs)
	for _, path := range append(relays, p.data(relayLogs+".index"), p.data("relay-log.info"), p.data("master.info")) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return held, err
}

// applySalvage has the running copy apply what salvage has kept, under the transactions' own IDs.
func (p *place) applySalvage(ctx context.Context) error {
	info, err := os.Stat(p.data(salvaged))
	if err == nil && info.Size() > 0 {
		err = p.load(ctx, p.tool("bin/mariadb-binlog", p.data(salvaged)), true)
	}
	if err != nil {
		return fmt.Errorf("apply what the replica had received before it ended: %w", err)
	}
	return os.Remove(p.data(salvaged))
}
