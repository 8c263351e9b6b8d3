package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/internal/durable"
)

// Flush makes the files below a directory durable. From Linux 5.8 on, its duration does not depend on the number of files.
func Flush(directory string) error {
	if KernelSyncMethod() == Fsync {
		return FlushEachFile(directory)
	}
	file, err := os.Open(directory)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.Syncfs(int(file.Fd())), file.Close()); err != nil {
		return fmt.Errorf("cannot flush the file system of %s: %w", directory, err)
	}
	return nil
}

// FlushEachFile calls fsync on a directory and on the regular files and directories below it.
// Unlike Flush, it does not wait for other writers on the same file system.
func FlushEachFile(directory string) error {
	// The trailing separator makes WalkDir follow a directory that is itself a symbolic link.
	root := directory + string(filepath.Separator)
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case entry.IsDir() && slices.Contains(fileSystemEntries, entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || entry.Type().IsRegular():
			err = durable.SyncDir(path) // SyncDir flushes a file as well.
		}
		if errors.Is(err, fs.ErrNotExist) && path != root {
			return nil // A running server has removed a temporary file.
		}
		return err
	})
}
