package binlogarchive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

const (
	backupPrefix = "base/"
	manifestFile = "manifest.json"
	// listCost spaces the complete listings of a large archive, to about one request in four seconds.
	listCost = 4 * time.Millisecond
)

// manifest describes a base backup. It is stored last.
type manifest struct {
	archive.Backup
	Product string `json:"product"`
	Parts   int    `json:"parts"`
	// The backup has all GTIDs of AtLeast, and none beyond AtMost. MySQL tells the exact set only when the backup is started.
	AtLeast string `json:"atLeast"`
	AtMost  string `json:"atMost"`
	// Arguments are the server options of a restore.
	Arguments []string `json:"arguments,omitempty"`

	atLeast, atMost gtidset.Set
}

func partName(backup string, number int) string {
	return fmt.Sprintf("%s%s/%06d", backupPrefix, backup, number)
}

// backups returns the complete base backups, oldest first, and the names of all objects of each backup.
func (x *index) backups(ctx context.Context) (complete []manifest, objects map[string][]string, _ error) {
	listed, err := x.store.List(ctx, backupPrefix)
	if err != nil {
		return nil, nil, err
	}
	objects = map[string][]string{}
	manifests := map[string]manifest{}
	var unreadable error
	for _, object := range listed {
		name := strings.TrimPrefix(path.Dir(object.Name), backupPrefix)
		if objects[name] = append(objects[name], object.Name); path.Base(object.Name) != manifestFile {
			continue
		}
		key := fmt.Sprint(object.Name, object.Modified)
		m, known := x.manifests[key]
		if !known {
			if m, err = x.readManifest(ctx, object.Name); errors.Is(err, errUnreadable) {
				unreadable = err
				continue
			} else if err != nil {
				return nil, nil, err
			}
		}
		// The manifest sorts after the parts.
		if manifests[key] = m; m.Name == name && len(objects[name]) > m.Parts && objects[name][m.Parts-1] == partName(name, m.Parts-1) {
			complete = append(complete, m)
		}
	}
	if x.manifests = manifests; len(manifests) == 0 && errors.Is(unreadable, bucket.ErrUndecryptable) {
		return nil, nil, unreadable
	}
	slices.SortFunc(complete, func(a, b manifest) int { return a.FinishedAt.Compare(b.FinishedAt) })
	return complete, objects, nil
}

func (x *index) readManifest(ctx context.Context, name string) (m manifest, _ error) {
	if err := x.store.GetJSON(ctx, name, &m); err != nil {
		return m, markUnreadable(err)
	}
	var leastErr, mostErr error
	m.atLeast, leastErr = x.format.ParseSet(m.AtLeast)
	m.atMost, mostErr = x.format.ParseSet(m.AtMost)
	if m.Parts < 1 || leastErr != nil || mostErr != nil {
		return m, errors.Join(fmt.Errorf("%s in the store %s is not a manifest of this database's product", name, x.store.Store.Name), leastErr, mostErr)
	}
	return m, nil
}

// period is a chain that has base backups.
type period struct {
	archive.Interval
	chain   chain
	backups []manifest
}

// contents is what a store holds.
type contents struct {
	chains  []chain
	periods []period
	// backupObjects has the objects of each backup, including the incomplete and the unusable ones.
	backupObjects map[string][]string
}

func (x *index) read(ctx context.Context) (c contents, _ error) {
	backups, objects, err := x.backups(ctx)
	if c.backupObjects = objects; err != nil {
		return c, err
	}
	// A small archive is listed completely at each call.
	if err := x.refresh(ctx, time.Duration(len(x.segments))*listCost-30*time.Second); err != nil {
		return c, err
	}
	if err := skippingUnreadable(func() (err error) { c.chains, err = x.chains(ctx); return err }); err != nil {
		return c, err
	}
	var previousEnd time.Time
	for _, chain := range c.chains {
		p := period{chain: chain, Interval: archive.Interval{To: chain.through(), Gap: chain.gap}}
		for _, backup := range backups {
			// A backup with a discarded transaction is in no chain.
			if backup.atLeast.Contains(chain.first.start) && chain.last.end.Contains(backup.atMost) && !backup.FinishedAt.After(p.To) {
				p.backups = append(p.backups, backup)
			}
		}
		if len(p.backups) == 0 {
			continue
		}
		if p.From = latest(latest(p.backups[0].FinishedAt, chain.first.From), previousEnd.Add(time.Microsecond)); !p.From.After(p.To) {
			c.periods, previousEnd = append(c.periods, p), p.To
		}
	}
	return c, nil
}

// usableBackups returns the backups that some interval starts from, oldest first.
func (c contents) usableBackups() (backups []manifest) {
	for _, p := range c.periods {
		for _, backup := range p.backups {
			if !slices.ContainsFunc(backups, func(m manifest) bool { return m.Name == backup.Name }) {
				backups = append(backups, backup)
			}
		}
	}
	return backups
}

// List leaves out the base backups from which nothing can be restored, so that they never replace a usable one in the expiry.
func (d *Driver) List(ctx context.Context, store bucket.Bucket) (catalog archive.Catalog, _ error) {
	state := d.state(store)
	if err := state.listing.Acquire(ctx, 1); err != nil {
		return catalog, err
	}
	defer state.listing.Release(1)
	c, err := state.listIndex.read(ctx)
	for _, backup := range c.usableBackups() {
		catalog.Backups = append(catalog.Backups, backup.Backup)
	}
	for _, p := range c.periods {
		catalog.Intervals = append(catalog.Intervals, p.Interval)
	}
	return catalog, err
}

// Expire also deletes the unusable backups that are older than every remaining one. It never deletes the last usable backup.
func (d *Driver) Expire(ctx context.Context, store bucket.Bucket, backups []string) error {
	x := newIndex(d.dialect.Format, store)
	c, err := x.read(ctx)
	remaining := slices.DeleteFunc(c.usableBackups(), func(m manifest) bool { return slices.Contains(backups, m.Name) })
	if err != nil || len(remaining) == 0 {
		return err
	}
	oldest := remaining[0]
	var doomed []string
	for name, objects := range c.backupObjects {
		if slices.Contains(backups, name) || name < oldest.Name && !slices.ContainsFunc(remaining, func(m manifest) bool { return m.Name == name }) {
			slices.Reverse(objects) // The manifest goes first.
			doomed = append(doomed, objects...)
		}
	}
	first, err := x.firstSegmentFor(ctx, c, oldest)
	if err != nil {
		return err
	}
	for _, s := range x.segments {
		if s.compare(first) < 0 {
			doomed = append(doomed, s.name)
		}
	}
	return deleteAll(ctx, store, doomed)
}

func (x *index) firstSegmentFor(ctx context.Context, c contents, backup manifest) (segment, error) {
	p := c.periods[slices.IndexFunc(c.periods, func(p period) bool {
		return slices.ContainsFunc(p.backups, func(m manifest) bool { return m.Name == backup.Name })
	})]
	i, err := x.replayStart(ctx, p.chain, backup)
	return p.chain.segments[i], err
}

// replayStart returns the index of a segment before which the backup needs none. That segment is not idle, unless it is the chain's only one.
func (x *index) replayStart(ctx context.Context, c chain, backup manifest) (int, error) {
	for i, s := range slices.Backward(c.segments) {
		if !s.idle && s.through.Before(backup.StartedAt) {
			if h, err := x.header(ctx, s); err != nil || backup.atLeast.Contains(h.start) {
				return i, err
			}
		}
	}
	return 0, nil
}

func deleteAll(ctx context.Context, store bucket.Bucket, names []string) error {
	for _, name := range names {
		if err := store.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
