package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// programsOf returns a new directory with the four programs of a commit, and with the lab's programs from bin.
// It holds hard links, because the lab's nodes could not follow symbolic links.
func (r *runner) programsOf(ctx context.Context, commit string) (string, error) {
	if err := r.call(ctx, "test/released/build.sh", commit); err != nil {
		return "", err
	}
	directory, err := os.MkdirTemp("bin", "measured-")
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.Chmod(directory, 0o755), linkFiles(filepath.Join("bin", "released", commit), directory), linkFiles("bin", directory)); err != nil {
		return "", errors.Join(fmt.Errorf("collect the programs of %s: %w", commit, err), os.RemoveAll(directory))
	}
	return filepath.Abs(directory)
}

// linkFiles links the regular files of a directory into another one, unless that already has a file of the same name.
func linkFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		if !entry.Type().IsRegular() {
			continue
		}
		if linkErr := os.Link(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); !errors.Is(linkErr, os.ErrExist) {
			err = errors.Join(err, linkErr)
		}
	}
	return err
}
