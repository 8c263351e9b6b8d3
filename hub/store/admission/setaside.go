package admission

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// AsideDir holds the data that were set aside last, until the member has its vote again.
const AsideDir = "set-aside"

// Forget says of the data in a member's data directory that they are not all, or not
// what, the member should have, and why. From its next start on the member takes no part
// in any majority; as soon as the hub has a leader without it, the data are set aside
// and the others fill it again. The member must not run.
func Forget(dataDir, why string) error {
	now, err := Read(dataDir)
	if err != nil {
		return err
	}
	if now == nil {
		now = &Record{Stage: Whole}
	}
	_, err = Create(dataDir, now.doubt(why))
	return err
}

// doubt is what follows when the data turn out not to be what they should.
func (a Record) doubt(why string) Record {
	next := Record{Stage: a.Stage, Why: why}
	switch a.Stage {
	case Whole:
		next.Stage = Doubted
	case CatchingUp:
		next.Stage = Discarded // the hub has a leader without them
	}
	return next
}

// SetAside moves data away that were discarded. Cut short, it is done again.
func SetAside(dataDir string) error {
	now, err := Read(dataDir)
	if err != nil || now == nil || now.Stage != Discarded {
		return err
	}
	aside := filepath.Join(dataDir, AsideDir)
	if err := os.RemoveAll(aside); err != nil {
		return fmt.Errorf("cannot remove the old data that was moved aside earlier: %w", err)
	}
	if err := os.Mkdir(aside, 0o700); err != nil {
		return fmt.Errorf("cannot move this hub member's unusable data aside: %w", err)
	}
	for _, name := range []string{"db", "raft"} {
		err := os.Rename(filepath.Join(dataDir, name), filepath.Join(aside, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("cannot move this hub member's unusable data aside: %w", err)
		}
	}
	_, err = Create(dataDir, Record{Stage: Unadmitted, Why: now.Why})
	return err
}

// alteredFile is where members of the first version noted that they must not start again:
// nobody filled them by themselves.
func alteredFile(dir string) string { return filepath.Join(dir, "altered") }

// DoubtAltered has a member filled again that an audit of the first version has stopped.
func DoubtAltered(dir string) error {
	verdict, err := os.ReadFile(alteredFile(dir))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = Forget(dir, strings.TrimSpace(strings.TrimPrefix(string(verdict), "store: ")))
	}
	if err == nil {
		err = os.Remove(alteredFile(dir))
	}
	if err != nil {
		return fmt.Errorf("cannot apply the result of an earlier consistency check: %w", err)
	}
	return nil
}
