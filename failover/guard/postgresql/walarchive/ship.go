package walarchive

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

const (
	// maxParts bounds the objects that a restore reads for the newest segment. The primary then switches to a new segment.
	maxParts = 180
	// segmentsPerBatch is how many segments are uploaded before the slot advances.
	segmentsPerBatch = 16
)

// errDiverged means that two different histories have the same timeline and stanza, so that the archive would mix them.
var errDiverged = errors.New("the store has WAL that this database has not written, as after a restore of its volume from a snapshot. " +
	"Give the store another prefix to start a new archive")

// shipper is one call of Ship.
type shipper struct {
	*repository
	db   *database
	slot slot
	tail []part
}

func (d *driver) Ship(ctx context.Context, _ archive.Config, store bucket.Bucket) (archive.Shipment, error) {
	shipment, _, err := d.ship(ctx, store)
	return shipment, err
}

func (d *driver) ship(ctx context.Context, store bucket.Bucket) (shipment archive.Shipment, _ lineage, _ error) {
	shipping := d.state(store).shipping
	if err := shipping.acquire(ctx); err != nil {
		return shipment, lineage{}, err
	}
	defer shipping.release()
	db, err := d.connect(ctx)
	if err != nil {
		return shipment, lineage{}, err
	}
	defer db.close(ctx)
	s := &shipper{repository: d.open(store), db: db, slot: d.slot(db, store.Store.Name)}
	shipment.Primary = db.primary
	shipment.ArchivedThrough, err = s.ship(ctx)
	shipment.BudgetExceeded = !s.slot.exceededAt().IsZero()
	if position, _, err := s.slot.position(ctx); err == nil && position != 0 {
		shipment.RetainedBytes = int64(db.position - min(position, db.position))
	}
	return shipment, db.lineage, err
}

func (s *shipper) ship(ctx context.Context) (through time.Time, err error) {
	if err := s.db.readStanzas(ctx); err != nil {
		return through, fmt.Errorf("cannot read the table tripod.archived_timelines: %w", err)
	}
	if s.tail, err = s.repository.tail(ctx); err != nil {
		return through, err
	}
	if !s.db.primary {
		return through, s.slot.release(ctx, s.tail)
	}
	beat, err := s.announce(ctx)
	if err != nil {
		return through, err
	}
	incomplete := s.db.segmentOf(beat.end)
	if err := s.pushSegments(ctx, incomplete); err != nil {
		return through, err
	}
	parts, err := s.pushPart(ctx, beat)
	if err != nil {
		return through, err
	}
	if err = errors.Join(s.slot.release(ctx, s.tail), s.deleteReplacedParts(ctx, incomplete)); err == nil && parts >= maxParts {
		_, err = s.db.query(ctx, "SELECT pg_switch_wal() WHERE pg_current_wal_lsn() < '%v'", incomplete+s.db.SegmentSize)
	}
	return beat.through, err
}

// announce commits a heartbeat, and makes the primary's lineage the store's newest. It reads the store before the
// heartbeat, so a primary that was deposed meanwhile cannot publish a higher generation than its successor's.
func (s *shipper) announce(ctx context.Context) (beat heartbeat, _ error) {
	publications, err := s.publications(ctx)
	if err != nil {
		return beat, err
	}
	var newest publication
	var published lineage
	if len(publications) > 0 {
		newest = publications[len(publications)-1]
		if published, err = s.lineage(ctx, newest); err != nil {
			return beat, err
		}
	}
	if err := s.db.nameTimelines(ctx); err != nil {
		return beat, err
	}
	if beat, err = s.state(s.store).unconfirmed.next(ctx, s.db); err != nil {
		return beat, err
	}
	if err := s.checkContinuity(beat.end); err != nil {
		return beat, err
	}
	if !slices.Equal(published.Timelines, s.db.Timelines) {
		if err := s.store.PutJSON(ctx, fmt.Sprintf(publicationFormat, newest.generation+1, beat.through.UnixMicro()), s.db.lineage); err != nil {
			return beat, err
		}
	}
	return beat, s.ensureStanza(ctx, beat.stanza)
}

// checkContinuity compares the newest part of the current timeline with the primary's WAL, if that is still on the volume.
func (s *shipper) checkContinuity(end wal.LSN) error {
	var newest part
	for _, p := range s.tail {
		if p.stanza == s.db.current().Stanza && p.to > newest.to {
			newest = p
		}
	}
	if newest.to > end {
		return errDiverged
	}
	if content, err := s.readWAL(newest.from, newest.to); err == nil && crc32.ChecksumIEEE(content) != newest.checksum {
		return errDiverged
	}
	return nil
}

// pushSegments uploads the complete segments that the store lacks. It skips those that the replica no longer has.
func (s *shipper) pushSegments(ctx context.Context, end wal.LSN) error {
	retained, _, err := s.slot.position(ctx)
	if err != nil {
		return err
	}
	if retained == 0 {
		retained = end
	}
	retained = s.db.segmentOf(retained)
	next := retained
	// The WAL before the slot may still be there, and closes the gap of a slot that is new or was released.
	if frontier := s.db.frontier(s.tail); frontier != 0 {
		next = min(next, s.db.segmentOf(frontier))
	}
	for next < end {
		var batch []wal.LSN
		for ; next < end && len(batch) < segmentsPerBatch; next += s.db.SegmentSize {
			if stored, err := s.hasSegment(ctx, s.db.lineage, next); err != nil {
				return err
			} else if stored {
				continue
			}
			if _, err := os.Stat(s.data("pg_wal", s.db.fileName(next))); errors.Is(err, fs.ErrNotExist) {
				next = max(next+s.db.SegmentSize, retained) - s.db.SegmentSize
				continue
			}
			batch = append(batch, next)
		}
		if err := s.pushBatch(ctx, batch); err != nil {
			return err
		}
		if err := s.slot.advance(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

func (s *shipper) pushBatch(ctx context.Context, batch []wal.LSN) error {
	for _, segment := range batch {
		if err := s.ensureStanza(ctx, s.db.owner(segment).Stanza); err != nil {
			return err
		}
	}
	defer clear(s.cache.listings)
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(parallelTransfers)
	for _, segment := range batch {
		// pgBackRest gets a copy, because PostgreSQL may recycle the file once the budget has released the slot.
		copySegment := func(directory string) ([]string, error) {
			content, err := s.readWAL(segment, segment+s.db.SegmentSize)
			if err != nil {
				return nil, err
			}
			name := filepath.Join(directory, s.db.fileName(segment))
			return []string{name}, writeReadable(name, content)
		}
		uploads.Go(func() error {
			return s.run(ctx, command{name: "archive-push", stanza: s.db.owner(segment).Stanza, args: []string{"--compress-level=1"},
				asOwner: true, prepare: copySegment})
		})
	}
	return uploads.Wait()
}

// pushPart uploads what the store lacks of the incomplete segment, and returns the number of that segment's parts.
func (s *shipper) pushPart(ctx context.Context, beat heartbeat) (int, error) {
	p := part{stanza: beat.stanza, from: s.db.segmentOf(beat.end), to: beat.end, through: beat.through}
	chain := s.db.chain(s.tail, p.stanza, p.from)
	if len(chain) > 0 {
		p.from = chain[len(chain)-1].to
	}
	content, err := s.readWAL(p.from, p.to)
	if err != nil {
		return 0, err
	}
	p.checksum = crc32.ChecksumIEEE(content)
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return 0, err
	}
	if err := s.store.Put(ctx, p.name(), bytes.NewReader(encoder.EncodeAll(content, nil))); err != nil {
		return 0, err
	}
	s.tail = append(s.tail, p)
	return len(chain) + 1, nil
}

// deleteReplacedParts keeps the parts of a segment that was skipped, because an interval ends with them.
func (s *shipper) deleteReplacedParts(ctx context.Context, current wal.LSN) error {
	var names []string
	for _, p := range s.tail {
		if segment := s.db.segmentOf(p.from); segment < current && s.db.end(p.stanza) != 0 {
			if stored, err := s.hasSegment(ctx, s.db.lineage, segment); err != nil {
				return err
			} else if stored {
				names = append(names, p.name())
			}
		}
	}
	return s.delete(ctx, names)
}

// readWAL reads a flushed range of one segment from pg_wal.
func (s *shipper) readWAL(from, to wal.LSN) ([]byte, error) {
	if from == to {
		return nil, nil
	}
	segment := s.db.segmentOf(from)
	name := s.data("pg_wal", s.db.fileName(segment))
	file, err := nofollow.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	header, content := make([]byte, shortHeaderSize), make([]byte, to-from)
	if _, err := file.ReadAt(content, int64(from-segment)); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", name, err)
	}
	// PostgreSQL reuses a file from its first page on, so the header is checked last.
	if _, err := file.ReadAt(header, 0); err != nil || wal.LSN(binary.LittleEndian.Uint64(header[pageAddressOffset:])) != segment {
		return nil, errors.Join(fmt.Errorf("the file %s does not contain its WAL segment", name), err)
	}
	return content, nil
}
