package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

const setFile = "set.json"

// point is one state of all volumes of a set, by the time at which it was taken, in
// nanoseconds. It has a read-only snapshot of each volume.
type point int64

func (p point) time() time.Time { return time.Unix(0, int64(p)) }

// history is what a set tells its peer.
type history struct {
	Primary bool
	// Term counts the promotions that this side knows of.
	Term int64
	// Points ascend; a set has one at least.
	Points []point
}

func (h history) newest() point { return h.Points[len(h.Points)-1] }

// common is the newest point that both have, or 0.
func (h history) common(other history) point {
	for _, p := range slices.Backward(h.Points) {
		if slices.Contains(other.Points, p) {
			return p
		}
	}
	return 0
}

// set is volumes that are mirrored together. One goroutine changes it, with the pool's lock.
type set struct {
	history
	// Name is the same in both centers.
	Name string
	// Volumes are ids by the names of their claims, which pair them with the peer's.
	Volumes map[string]string
	// Received: the newest point is ahead of the volumes themselves.
	Received bool
	// Peer is the address of the array that has the other side; empty until it was found.
	Peer string

	folder string
	// doubted: the peer may have been promoted while this array did not run.
	doubted bool
}

func (p *Pool) loadSets() error {
	files, err := filepath.Glob(filepath.Join(p.root, setsDir, "*", setFile))
	if err != nil {
		return err
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return fmt.Errorf("read a set: %w", err)
		}
		s := &set{folder: filepath.Dir(file)}
		if err := json.Unmarshal(content, s); err != nil {
			return fmt.Errorf("read %s: %w", file, err)
		}
		s.doubted = s.Primary && s.Peer != ""
		p.sets[s.Name] = s
	}
	return nil
}

func (s *set) save() error {
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	file := filepath.Join(s.folder, setFile)
	// The points that the file names must be durable before the file is.
	if err := errors.Join(os.WriteFile(file+".new", content, 0o644), syncFilesystem(s.folder)); err != nil {
		return fmt.Errorf("save set %s: %w", s.Name, err)
	}
	if err := os.Rename(file+".new", file); err != nil {
		return err
	}
	return syncFilesystem(s.folder)
}

func (s *set) pointFolder(p point) string {
	return filepath.Join(s.folder, strconv.FormatInt(int64(p), 10))
}

func (s *set) pointPath(p point, claim string) string { return filepath.Join(s.pointFolder(p), claim) }

func (s *set) ids() []string { return slices.Collect(maps.Values(s.Volumes)) }

// change makes a short change of a set and saves it. The set stays as it was if that fails.
func (p *Pool) change(s *set, do func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := *s
	before.Points = slices.Clone(s.Points)
	err := do()
	if err == nil {
		err = s.save()
	}
	if err != nil {
		*s = before
	}
	return err
}

// enable returns the set of that name. A new one is a primary that was never promoted.
func (p *Pool) enable(ctx context.Context, name string, volumes map[string]string) (*set, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.sets[name]; s != nil {
		if !maps.Equal(s.Volumes, volumes) {
			return nil, errors.New("its volumes have changed, which this array does not support: delete the object and make it anew")
		}
		return s, nil
	}
	for _, id := range volumes {
		if other, _ := p.setOfLocked(id); other != nil {
			return nil, fmt.Errorf("volume %s is mirrored as %s already", id, other.Name)
		}
	}
	s := &set{history: history{Primary: true}, Name: name, Volumes: volumes, folder: filepath.Join(p.root, setsDir, name)}
	if err := p.takePointLocked(ctx, s); err != nil {
		return nil, err
	}
	p.sets[name] = s
	return s, s.save()
}

// Disable ends the mirroring of a set. Its volumes stay, writable, as they last were.
func (p *Pool) Disable(ctx context.Context, name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.sets[name]
	if s == nil {
		return nil
	}
	if err := p.openLocked(ctx, s); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(s.folder, setFile)); err != nil {
		return err
	}
	delete(p.sets, name)
	s.Points = nil
	return errors.Join(s.sweep(ctx), os.Remove(s.folder))
}

// takePointLocked adds the volumes' state of now.
func (p *Pool) takePointLocked(ctx context.Context, s *set) error {
	at := point(time.Now().UnixNano())
	if err := os.MkdirAll(s.pointFolder(at), 0o755); err != nil {
		return err
	}
	if len(s.Volumes) > 1 {
		resume, err := pauseWriters(ctx, s.ids())
		defer resume()
		if err != nil {
			return err
		}
	}
	for claim, id := range s.Volumes {
		if err := snapshot(ctx, p.VolumePath(id), s.pointPath(at, claim)); err != nil {
			return err
		}
	}
	s.Points = append(s.Points, at)
	return nil
}

// openLocked makes the volumes writable, with the newest state that the set has.
func (p *Pool) openLocked(ctx context.Context, s *set) error {
	if !s.Received {
		return p.setWritableLocked(ctx, s, true)
	}
	for claim, id := range s.Volumes {
		if err := remove(ctx, p.VolumePath(id)); err != nil {
			return err
		}
		if err := clone(ctx, s.pointPath(s.newest(), claim), p.VolumePath(id)); err != nil {
			return err
		}
	}
	s.Received = false
	return nil
}

func (p *Pool) setWritableLocked(ctx context.Context, s *set, writable bool) error {
	for _, id := range s.Volumes {
		if err := setWritable(ctx, p.VolumePath(id), writable); err != nil {
			return err
		}
	}
	return nil
}

// promote is forced, as csi-addons' is when the peer does not agree.
func (p *Pool) promote(ctx context.Context, s *set) error {
	return p.change(s, func() error {
		s.Primary, s.Term, s.doubted = true, s.Term+1, false
		return p.openLocked(ctx, s)
	})
}

// demote ends the writing and takes the last point. It refuses while a volume is mounted:
// btrfs lets files that are open be written on.
func (p *Pool) demote(ctx context.Context, s *set) error {
	return p.change(s, func() error {
		targets, err := mounts(s.ids()...)
		if err != nil {
			return err
		}
		if len(targets) > 0 {
			return fmt.Errorf("it is in use at %s", targets[0])
		}
		if err := p.setWritableLocked(ctx, s, false); err != nil {
			return err
		}
		s.Primary = false
		return p.takePointLocked(ctx, s)
	})
}

// sweep deletes the snapshots that belong to no point: older ones, and halves.
func (s *set) sweep(ctx context.Context) error {
	folders, err := filepath.Glob(filepath.Join(s.folder, "[0-9]*"))
	for _, folder := range folders {
		if slices.ContainsFunc(s.Points, func(p point) bool { return s.pointFolder(p) == folder }) {
			continue
		}
		for claim := range s.Volumes {
			err = errors.Join(err, remove(ctx, filepath.Join(folder, claim)))
		}
		err = errors.Join(err, os.Remove(folder))
	}
	return err
}
