package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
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
	// splitTransaction is true if a transaction spans several files of the relay log.
	splitTransaction bool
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
func (p place) readRelayLog(ctx context.Context, reader *binlog.Reader) (path string, file binlog.File, err error) {
	paths, err := p.Series(relayLogs)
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
	reader := &binlog.Reader{Visit: collect}
	path, relay, err := p.readRelayLog(ctx, reader)
	return contents{all: found.Union(last.Previous), unclean: last.InUse, lastRelayLog: path, relayBytes: relay.ValidBytes, splitTransaction: reader.Split}, err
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
	own, contentsErr := c.readContents(ctx)
	discarded, err := c.readDiscardedGTIDs()
	if err := errors.Join(contentsErr, err); err != nil {
		slog.Warn("cannot read the replica's GTID set", "error", err)
		return &agentv1.Divergence{}, ctx.Err()
	}
	common := own.all.Subtract(own.all.Subtract(theirs))
	errant := own.all.Subtract(theirs).Subtract(discarded)
	found := &agentv1.Divergence{Measured: true, Foreign: len(common) == 0, Commits: errant.Count(),
		ForkPosition: common.Position(), EndPosition: own.all.Position()}
	if len(errant) > 0 {
		slog.Warn("the replica has errant transactions", "gtids", errant.String())
		found.Facts = []byte(mysqlserver.NoRollback)
		c.describeErrant(ctx, theirs, found)
	} else if reason, err := nofollow.ReadFile(c.Data(mysqlfamily.ApplyFailureFile)); err == nil {
		found.Facts = append([]byte(server.CannotApply), reason...)
	}
	return found, nil
}

// describeErrant reads the transactions that are not in known. Their size is a lower bound, because older files may be purged or damaged.
func (c copier) describeErrant(ctx context.Context, known gtidset.Set, found *agentv1.Divergence) {
	var errant mysqlfamily.Errant
	counted := known.Union(nil)
	count := func(t binlog.Transaction) {
		if !counted.Has(t.Source, t.Number) {
			counted.Add(t.Source, t.Number, t.Number)
			found.Bytes += t.Bytes
			errant.Add(t.Statements)
		}
	}
	_, _ = c.readBinlog(ctx, count, known.Contains)
	errant.Describe(found)
	// A rewind keeps the relay log, so that must not have an errant transaction.
	_, _, _ = c.readRelayLog(ctx, &binlog.Reader{Visit: func(t binlog.Transaction) {
		found.Harmless = found.Harmless && known.Has(t.Source, t.Number)
		count(t)
	}})
}
