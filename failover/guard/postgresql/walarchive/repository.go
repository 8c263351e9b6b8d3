package walarchive

import (
	"context"
	"fmt"
	"maps"
	"math/big"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// The directories of an archive.
const (
	pgBackRestPrefix = "pgbackrest/"
	lineagePrefix    = "lineages/"
	backupPrefix     = "backups/"
	tailPrefix       = "tail/"
)

const (
	// directorySize is the amount of WAL in one of pgBackRest's directories.
	directorySize wal.LSN = 1 << 32
	// Each List repeats this many cached listings of WAL, which cover about 150 GiB, and of base backups.
	refreshedWALListings, refreshedBackupListings = 40, 3
	// parallelTransfers is the number of segments that are uploaded or downloaded at a time.
	parallelTransfers = 4
)

var segmentObject = regexp.MustCompile(`^[0-9A-F]{16}([0-9A-F]{8})-([0-9a-f]{40})\.zst$`)

func archivePrefix(stanza string) string { return pgBackRestPrefix + "archive/" + stanza + "/" }

func stanzaBackupPrefix(stanza string) string { return pgBackRestPrefix + "backup/" + stanza + "/" }

// directory is the prefix under which pgBackRest stores a segment. A stanza has only one database, whose number is 1.
func (l lineage) directory(segment wal.LSN) string {
	return fmt.Sprintf("%s%d-1/%.16s/", archivePrefix(l.owner(segment).Stanza), l.Version, l.fileName(segment))
}

// backup describes a complete base backup of pgBackRest.
type backup struct {
	archive.Backup
	Stanza string  `json:"stanza"`
	Label  string  `json:"label"`
	Start  wal.LSN `json:"start"`
	Stop   wal.LSN `json:"stop"`
	// Objects is the number of objects below the backup's prefix.
	Objects int `json:"objects"`
	// Options are the Dataset's parameters with which a restore runs.
	Options map[string]string `json:"options,omitempty"`
}

func (b backup) prefix() string { return stanzaBackupPrefix(b.Stanza) + b.Label + "/" }

// publication is the object with which a primary has announced its lineage. Names sort in the order of the primaries.
type publication struct {
	object     bucket.Object
	generation int
	at         time.Time
}

const publicationFormat = lineagePrefix + "%010d-%d.json"

// listing summarizes the objects below a prefix.
type listing struct {
	at      time.Time
	objects int
	// segments has a bit for each WAL segment, by its index in the directory.
	segments *big.Int
}

// cache holds what List need not read every time. It is not safe for concurrent use.
type cache struct {
	listings    map[string]listing
	documents   map[bucket.Object]any
	lastCommits map[string]time.Time
}

func newCache() *cache {
	return &cache{listings: map[string]listing{}, documents: map[bucket.Object]any{}, lastCommits: map[string]time.Time{}}
}

// age forgets the oldest listings, so that a deleted object is noticed at a bounded cost.
func (c *cache) age() {
	walListings, backupListings := refreshedWALListings, refreshedBackupListings
	for _, prefix := range slices.SortedFunc(maps.Keys(c.listings), func(a, b string) int { return c.listings[a].at.Compare(c.listings[b].at) }) {
		left := &walListings
		if strings.HasPrefix(prefix, pgBackRestPrefix+"backup/") {
			left = &backupListings
		}
		if *left--; *left >= 0 {
			delete(c.listings, prefix)
		}
	}
	const maxEntries = 1000
	if len(c.documents)+len(c.lastCommits) > maxEntries {
		clear(c.documents)
		clear(c.lastCommits)
	}
}

// repository is the archive in one store, for the duration of one call of the driver.
type repository struct {
	*driver
	store  bucket.Bucket
	cache  *cache
	opened time.Time
}

func (d *driver) open(store bucket.Bucket) *repository {
	return &repository{driver: d, store: store, cache: newCache(), opened: time.Now()}
}

// satisfies trusts the listing of an earlier call only if it has what is wanted.
func (r *repository) satisfies(ctx context.Context, prefix string, wanted func(listing) bool) (bool, error) {
	if known, ok := r.cache.listings[prefix]; ok && (wanted(known) || !known.at.Before(r.opened)) {
		return wanted(known), nil
	}
	objects, err := r.store.List(ctx, prefix)
	if err != nil {
		return false, err
	}
	fresh := listing{at: time.Now(), objects: len(objects), segments: new(big.Int)}
	for _, object := range objects {
		if match := segmentObject.FindStringSubmatch(path.Base(object.Name)); match != nil {
			if index, err := strconv.ParseUint(match[1], 16, 16); err == nil {
				fresh.segments.SetBit(fresh.segments, int(index), 1)
			}
		}
	}
	r.cache.listings[prefix] = fresh
	return wanted(fresh), nil
}

func (r *repository) hasObjects(ctx context.Context, prefix string, count int) (bool, error) {
	return r.satisfies(ctx, prefix, func(l listing) bool { return l.objects >= count })
}

// hasSegment also requires the stanza's archive.info or its copy, which has the key of the segments.
func (r *repository) hasSegment(ctx context.Context, l lineage, segment wal.LSN) (bool, error) {
	if ok, err := r.hasObjects(ctx, archivePrefix(l.owner(segment).Stanza)+"archive.info", 1); !ok {
		return false, err
	}
	return r.satisfies(ctx, l.directory(segment), func(in listing) bool { return in.segments.Bit(l.indexInDirectory(segment)) == 1 })
}

func (r *repository) tail(ctx context.Context) (tail []part, _ error) {
	objects, err := r.store.List(ctx, tailPrefix)
	for _, object := range objects {
		if p, ok := parsePart(object.Name); ok {
			tail = append(tail, p)
		}
	}
	return tail, err
}

// publications returns the oldest first.
func (r *repository) publications(ctx context.Context) (all []publication, _ error) {
	objects, err := r.store.List(ctx, lineagePrefix)
	for _, object := range objects {
		var generation int
		var micros int64
		if _, err := fmt.Sscanf(object.Name, publicationFormat, &generation, &micros); err == nil {
			all = append(all, publication{object, generation, time.UnixMicro(micros)})
		}
	}
	return all, err
}

func (r *repository) lineage(ctx context.Context, p publication) (lineage, error) {
	l, err := document[lineage](ctx, r, p.object)
	if err == nil && (len(l.Timelines) == 0 || l.Timelines[0].Start != 0 || l.SegmentSize == 0) {
		err = fmt.Errorf("the object %s in the store %s is not a timeline history", p.object.Name, r.store.Store.Name)
	}
	return l, err
}

// backups includes the backups that are damaged, or that a failover has abandoned.
func (r *repository) backups(ctx context.Context) (all []backup, _ error) {
	objects, err := r.store.List(ctx, backupPrefix)
	for _, object := range objects {
		b, err := document[backup](ctx, r, object)
		if err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	slices.SortFunc(all, func(a, b backup) int { return a.StartedAt.Compare(b.StartedAt) })
	return all, err
}

func document[T any](ctx context.Context, r *repository, object bucket.Object) (T, error) {
	value, ok := r.cache.documents[object].(T)
	if ok {
		return value, nil
	}
	err := r.store.GetJSON(ctx, object.Name, &value)
	if err == nil {
		r.cache.documents[object] = value
	}
	return value, err
}
