package mariadb

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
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
	// skipped is true for a replica that lacks a transaction before its position.
	skipped bool
	// lastDDL has, for each domain, the last DDL statement that may have been running when the server stopped.
	lastDDL gtid.History
	// tornFile ends inside the event at the offset tornAt. It is empty unless a crash has interrupted a write.
	tornFile string
	tornAt   int64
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
			if id.Server != last.Server || id.Domain != last.Domain {
				written = written.With(last)
			}
			last = id
			return nil
		}}
		if err := log.Read(ctx, file); err != nil {
			return own, err
		}
		own.history, own.unclean = log.Before.Union(written.With(last)), own.unclean || log.InUse
		if log.InUse && log.Begun && log.TornAt > 0 {
			own.tornFile, own.tornAt = file, log.TornAt
		}
		if own.lastDDL = log.DDL.Position(); last == (gtid.ID{}) {
			own.lastDDL = own.history.Position() // a statement rotates the binlog before it commits
		}
		if log.Begun && len(own.history) > 0 {
			// A primary's sessions can log under other server IDs, as when they replay a binlog.
			own.skipped = skipsTransaction(own.history, int64(log.Server())) && !mysqlfamily.Exists(p.Data(writableFile))
			return own, nil
		}
	}
	return own, fmt.Errorf("the replica's GTID position is unknown, because the data directory %s has no binlog", p.Data())
}
