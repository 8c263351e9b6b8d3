package walarchive

import (
	"context"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/archive/bucket"
)

const parallelRequests = 8

// Expire deletes objects itself, because pgBackRest expires within one stanza and always keeps its last backup. It also
// deletes what failovers have abandoned before the oldest remaining backup. A description is deleted after the objects
// that it describes, so the next call finishes an interrupted one.
func (d *driver) Expire(ctx context.Context, store bucket.Bucket, names []string) error {
	r := d.open(store)
	found, err := r.survey(ctx)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Clone(found.usable), func(b backup) bool { return slices.Contains(names, b.Name) })
	if len(kept) == 0 {
		return nil
	}
	for _, b := range found.backups {
		if !slices.Contains(names, b.Name) && !b.StartedAt.Before(kept[0].StartedAt) {
			continue
		}
		if err := r.deleteAll(ctx, b.prefix(), nil); err != nil {
			return err
		}
		if err := r.expireWAL(ctx, found, b, kept); err != nil {
			return err
		}
		if err := store.Delete(ctx, backupPrefix+b.Name); err != nil {
			return err
		}
	}
	if err := r.expireIncomplete(ctx, found, kept); err != nil {
		return err
	}
	return r.expireTimelines(ctx, found, kept)
}

// firstNeeded returns the first segment that a kept backup of the lineage needs.
func firstNeeded(l lineage, kept []backup) wal.LSN {
	first := wal.Endless
	for _, b := range kept {
		if b.Stop <= l.end(b.Stanza) {
			first = min(first, l.segmentOf(b.Start))
		}
	}
	return first
}

// expireWAL deletes the WAL from an expired backup to the oldest kept one, in the stanza of the latter.
func (r *repository) expireWAL(ctx context.Context, found survey, expired backup, kept []backup) error {
	for _, l := range found.lineages {
		first := firstNeeded(l, kept)
		if first == wal.Endless || l.end(expired.Stanza) == 0 {
			continue
		}
		owner := l.owner(first)
		for segment := l.segmentOf(max(expired.Start, owner.Start)); segment < first; segment += directorySize - segment%directorySize {
			if err := r.deleteAll(ctx, l.directory(segment), func(name string) bool { return path.Base(name) < l.fileName(first) }); err != nil {
				return err
			}
		}
		if err := r.deleteAll(ctx, tailPrefix+owner.Stanza+"/", func(name string) bool {
			p, ok := parsePart(name)
			return ok && p.from < first
		}); err != nil {
			return err
		}
	}
	return nil
}

// expireIncomplete deletes the objects of interrupted backups that precede a stanza's newest kept one. Labels sort by time.
func (r *repository) expireIncomplete(ctx context.Context, found survey, kept []backup) error {
	newest := map[string]string{}
	for _, b := range kept {
		newest[b.Stanza] = b.prefix()
	}
	for stanza, before := range newest {
		if err := r.deleteAll(ctx, stanzaBackupPrefix(stanza), func(name string) bool {
			return name < before && !slices.ContainsFunc(found.backups, func(b backup) bool { return strings.HasPrefix(name, b.prefix()) })
		}); err != nil {
			return err
		}
	}
	return nil
}

// expireTimelines deletes the publications that were replaced before the oldest kept backup, with the stanzas that no kept backup needs.
func (r *repository) expireTimelines(ctx context.Context, found survey, kept []backup) error {
	needed := func(stanza string) bool {
		return slices.ContainsFunc(found.lineages, func(l lineage) bool { return l.end(stanza) > firstNeeded(l, kept) })
	}
	for i := 0; i+1 < len(found.publications) && found.publications[i+1].at.Before(kept[0].FinishedAt); i++ {
		l, err := r.lineage(ctx, found.publications[i])
		if err != nil {
			return err
		}
		// The last lineage of a replaced system stays as long as one of its backups does.
		if needed(l.current().Stanza) && slices.ContainsFunc(found.lineages, func(last lineage) bool { return last.current() == l.current() }) {
			continue
		}
		// The successor may have archived timelines whose own primaries published nothing.
		successor, err := r.lineage(ctx, found.publications[i+1])
		if err != nil {
			return err
		}
		ancestors := slices.DeleteFunc(slices.Clone(successor.Timelines), func(t timeline) bool { return t == successor.current() || l.end(t.Stanza) != 0 })
		for _, t := range slices.DeleteFunc(append(ancestors, l.Timelines...), func(t timeline) bool { return needed(t.Stanza) }) {
			for _, prefix := range []string{archivePrefix(t.Stanza), stanzaBackupPrefix(t.Stanza), tailPrefix + t.Stanza + "/"} {
				if err := r.deleteAll(ctx, prefix, nil); err != nil {
					return err
				}
			}
		}
		if err := r.store.Delete(ctx, found.publications[i].object.Name); err != nil {
			return err
		}
	}
	return nil
}

// deleteAll deletes the objects below a prefix. If selected is not nil, it chooses among them.
func (r *repository) deleteAll(ctx context.Context, prefix string, selected func(name string) bool) error {
	objects, err := r.store.List(ctx, prefix)
	if err != nil {
		return err
	}
	var names []string
	for _, object := range objects {
		if selected == nil || selected(object.Name) {
			names = append(names, object.Name)
		}
	}
	return r.delete(ctx, names)
}

func (r *repository) delete(ctx context.Context, names []string) error {
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(parallelRequests)
	for _, name := range names {
		requests.Go(func() error { return r.store.Delete(ctx, name) })
	}
	return requests.Wait()
}
