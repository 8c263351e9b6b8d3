package postgresql

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/volume"
)

// adopting opens the volume as a guard does that is to take the layout's database over.
func adopting(t *testing.T, l datadir.Layout) *Copies {
	v, err := volume.Open(l.Root)
	noError(t, err)
	t.Cleanup(func() { _ = v.Close() })
	return &Copies{newPlace(Config{Adopt: l.Original}, v, nil)}
}

func put(t *testing.T, path ...string) {
	file := filepath.Join(path...)
	noError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	noError(t, os.WriteFile(file, nil, 0o600))
}

func filesIn(t *testing.T, folder string) (files []string) {
	noError(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	}))
	return files
}

func TestAReleaseAfterARefusedTakeoverLeavesEveryFileWhereItIs(t *testing.T) {
	for _, own := range []string{".", "pgdata", "data/pgdata"} {
		l := volumeWith(t, own)
		put(t, l.Data, "postgresql.conf")
		put(t, l.Root, "run", "nightly.sh")
		before := filesIn(t, l.Root)
		c := adopting(t, l)
		if !c.Released() {
			t.Fatalf("%s: a takeover that has not begun asks for a primary", own)
		}
		err := c.RemoveGuardFiles()
		if after := filesIn(t, l.Root); err != nil || !slices.Equal(before, after) {
			t.Errorf("%s: the volume had %q, and has %q (%v)", own, before, after, err)
		}
	}
}

func TestAReleaseKeepsTheLogThatAnEarlierOneHasKept(t *testing.T) {
	l := volumeWith(t, "pgdata")
	for kept := 1; kept <= 3; kept++ {
		c := adopting(t, l)
		put(t, adopter(*c).begun())
		noError(t, l.MoveIn())
		put(t, l.Root, "run", ".s.PGSQL.5432.lock")
		put(t, l.Root, "tripod", "aside", "epoch-2", "fork.txt")
		noError(t, c.RemoveGuardFiles())
		if files := filesIn(t, filepath.Join(l.Root, "aside")); len(files) != kept || !holdsAll(l.Original) || exists(l.Root, "run") {
			t.Fatalf("release %d has kept %q aside, of %q", kept, files, filesIn(t, l.Root))
		}
	}
}

// The rename fails when the guard's directory is a mount point, such as the official image's VOLUME.
func TestAReleaseSucceedsAfterTheRenameHasFailed(t *testing.T) {
	l := volumeWith(t, "pgdata")
	c := adopting(t, l)
	put(t, adopter(*c).begun())
	noError(t, os.Mkdir(l.Data, 0o700))
	if err := c.RemoveGuardFiles(); err != nil || !holdsAll(l.Original) {
		t.Errorf("the volume has %q: %v", filesIn(t, l.Root), err)
	}
}
