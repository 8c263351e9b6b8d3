package mysql

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/mysql/internal/binlog"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/gtidset"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Names in the data directory.
const (
	binaryLogs = "binlog"
	relayLogs  = "relay"
	// initialGTIDs holds the transactions that no binlog file mentions: those of the clone, and those that were added to gtid_purged.
	initialGTIDs = "tripod.initial-gtids"
)

// contents is what the files of a stopped server hold.
type contents struct {
	// all has the complete transactions of the binlog, which crash recovery commits, and of the relay log.
	all     gtidset.Set
	unclean bool
	// lastRelayLog is empty if there is none. Its complete events end at relayBytes.
	lastRelayLog string
	relayBytes   int64
}

// readBinlog reads the files from the newest backwards, until enough is true for the transactions before a file.
func (p place) readBinlog(ctx context.Context, visit func(binlog.Transaction), enough func(gtidset.Set) bool) (file binlog.File, err error) {
	paths, err := p.Series(binaryLogs)
	for _, path := range slices.Backward(paths) {
		if file, err = (&binlog.Reader{Visit: visit}).Read(ctx, path); err != nil || file.Previous != nil && enough(file.Previous) {
			break
		}
	}
	if err == nil && file.Previous == nil {
		err = fmt.Errorf("the replica's GTIDs are unknown, because the data directory %s has no binlog", p.Data())
	}
	return file, err
}

// readRelayLog returns the path and the description of the last file.
func (p place) readRelayLog(ctx context.Context, visit func(binlog.Transaction)) (path string, file binlog.File, err error) {
	paths, err := p.Series(relayLogs)
	reader := binlog.Reader{Visit: visit}
	for _, path = range paths {
		if file, err = reader.Read(ctx, path); err != nil {
			break
		}
	}
	return path, file, err
}

func (p place) readContents(ctx context.Context) (contents, error) {
	found, err := p.readInitialGTIDs()
	if err != nil {
		return contents{}, err
	}
	collect := func(t binlog.Transaction) { found.Add(t.Source, t.Number, t.Number) }
	last, err := p.readBinlog(ctx, collect, func(gtidset.Set) bool { return true })
	if err != nil {
		return contents{}, err
	}
	path, relay, err := p.readRelayLog(ctx, collect)
	return contents{all: found.Union(last.Previous), unclean: last.InUse, lastRelayLog: path, relayBytes: relay.ValidBytes}, err
}

// Position covers the binlog and the relay log of the stopped server.
func (c copier) Position(ctx context.Context) (position string, branch int64, err error) {
	own, err := c.readContents(ctx)
	return own.all.Position(), own.all.Servers(), err
}

// Measure finds the errant transactions in the files, and starts no server. If the files cannot be
// read, the result is unmeasured, which requires an approval as well.
func (c copier) Measure(ctx context.Context, source *agentv1.SourceFacts) (*agentv1.Divergence, error) {
	theirs, err := gtidset.Parse(string(source.GetFacts()))
	if err != nil {
		return nil, fmt.Errorf("cannot parse the source's GTID set: %w", err)
	}
	own, err := c.readContents(ctx)
	if err != nil {
		slog.Warn("cannot read the replica's GTID set", "error", err)
		return &agentv1.Divergence{}, ctx.Err()
	}
	errant := own.all.Subtract(theirs)
	common := own.all.Subtract(errant)
	found := &agentv1.Divergence{Measured: true, Foreign: len(common) == 0, Commits: errant.Count(),
		ForkPosition: common.Position(), EndPosition: own.all.Position()}
	if len(errant) > 0 {
		slog.Warn("the replica has errant transactions", "gtids", errant.String())
		found.Bytes, found.Facts = c.sizeOutside(ctx, theirs), []byte(mysqlserver.NoRollback)
	} else if reason, err := os.ReadFile(c.Data(mysqlfamily.ApplyFailureFile)); err == nil {
		found.Facts = append([]byte(server.CannotApply), reason...)
	}
	return found, nil
}

// sizeOutside adds up the transactions that are not in known. It is a lower bound, because older files may be purged or damaged.
func (c copier) sizeOutside(ctx context.Context, known gtidset.Set) (size int64) {
	counted := known.Union(nil)
	count := func(t binlog.Transaction) {
		if !counted.Has(t.Source, t.Number) {
			counted.Add(t.Source, t.Number, t.Number)
			size += t.Bytes
		}
	}
	_, _ = c.readBinlog(ctx, count, known.Contains)
	_, _, _ = c.readRelayLog(ctx, count)
	return size
}

// Rewind always fails. The driver does not request it, because Measure never reports server.Unclean.
func (copier) Rewind(context.Context, *agentv1.SourceFacts, int64) (torn bool, err error) {
	return false, fmt.Errorf("MySQL cannot roll back a transaction that is in its binlog: %w", guard.ErrRefused)
}
