package mariadb

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/guard/mariadb/binlog"
	"tripod.dev/tripod/internal/mysql/gtid"
)

// Names in the copy's folder.
const (
	binaryLogs = "binlog"
	relayLogs  = "relay"
)

// ownLog is what the binary log of a stopped copy says.
type ownLog struct {
	history gtid.History
	unclean bool
	// lastDDL is the sequence number of the last DDL statement that may have been running when the server stopped, or 0.
	lastDDL int64
}

// readLog reads the last file that has a beginning.
func (p *place) readLog(ctx context.Context) (own ownLog, err error) {
	files, err := p.Series(binaryLogs)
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
		if own.lastDDL = log.LastDDL.Sequence; last == (gtid.ID{}) {
			own.lastDDL = own.history.End().Sequence // a statement rotates the binlog before it commits
		}
		if log.Begun && len(own.history) > 0 {
			return own, own.history.Validate()
		}
	}
	return own, fmt.Errorf("the replica's GTID position is unknown, because the data directory %s has no binlog", p.Data())
}
