package released

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// FolderVariable names the environment variable with the folder that a new release's
// surfaces are written to (`make release-surface`); without it they are compared.
const FolderVariable = "TRIPOD_RELEASE_FOLDER"

// corrected lists, for a release, what was wrong in it and is right today: lines of a
// file's name, a promise's name, the fact or "-" for all of it, and the reason,
// separated by tabs.
const corrected = "corrected.tsv"

//go:embed */*.tsv */*.yaml */*.json */*.xz
var releases embed.FS

// Hold fails the test if what today's product offers lacks what a release promised in
// the file, for instance kinds.tsv.
func Hold(t testing.TB, file string, now Surface) {
	t.Helper()
	if len(now) == 0 {
		t.Fatalf("nothing was read for %s", file)
	}
	if folder := os.Getenv(FolderVariable); folder != "" {
		if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, file), []byte(now.String()), 0o644)); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := hold(releases, file, now); err != nil {
		t.Error(err)
	}
}

// hold compares with every release that has the file; one of them has.
func hold(releases fs.FS, file string, now Surface) error {
	files, err := fs.Glob(releases, "*/"+file)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("no release has a file %s: `make release-surface` writes one", file)
	}
	var errs []error
	for _, name := range files {
		release := path.Dir(name)
		text, err := fs.ReadFile(releases, name)
		if err != nil {
			return err
		}
		was, err := Parse(string(text))
		if err != nil {
			return fmt.Errorf("read %s: %w", name, err)
		}
		known, err := corrections(releases, release, file)
		if err != nil {
			return err
		}
		errs = append(errs, explain(release, file, Compare(was, now), known))
	}
	return errors.Join(errs...)
}

// Unexplained returns an error that names each break of a release's file that its
// corrected.tsv does not list, or a listed break that no longer occurs.
func Unexplained(release, file string, broken []Break) error {
	known, err := corrections(releases, release, file)
	if err != nil {
		return err
	}
	return explain(release, file, broken, known)
}

// corrections are the breaks of one file that were decided.
func corrections(releases fs.FS, release, file string) ([]Break, error) {
	text, err := fs.ReadFile(releases, path.Join(release, corrected))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var known []Break
	for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		columns := strings.Split(strings.TrimSuffix(line, "\r"), "\t")
		if len(columns) != 4 || strings.TrimSpace(columns[3]) == "" {
			return nil, fmt.Errorf("%s/%s, line %d: wants FILE, NAME, FACT or -, and REASON, separated by tabs", release, corrected, i+1)
		}
		if columns[0] == file {
			known = append(known, Break{Name: columns[1], Fact: strings.TrimPrefix(columns[2], "-"), Problem: columns[3]})
		}
	}
	return known, nil
}

// explain is an error that names what is broken and what to do, or nil.
func explain(release, file string, broken, known []Break) error {
	same := func(b Break) func(Break) bool {
		return func(other Break) bool { return other.Name == b.Name && other.Fact == b.Fact }
	}
	var text strings.Builder
	for _, b := range broken {
		if !slices.ContainsFunc(known, same(b)) {
			fmt.Fprintf(&text, "\n  %s", b)
		}
	}
	if text.Len() > 0 {
		return fmt.Errorf("released %s promised in test/released/%s/%s what is not so today:%s\n"+
			"Keep it: others have it in files, scripts and older versions. A new name may stand beside the old one.\n"+
			"docs/checklists/release.md says what to do if it was wrong", release, release, file, text.String())
	}
	for _, b := range known {
		if !slices.ContainsFunc(broken, same(b)) {
			return fmt.Errorf("test/released/%s/%s says that %s of %s differs from the release, and it does not: remove the line", release, corrected, b.Name, file)
		}
	}
	return nil
}
