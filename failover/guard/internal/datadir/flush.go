package datadir

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Flush writes the dirty pages of a directory's file system to the disk. Its duration does not depend on the number of files.
func Flush(directory string) error {
	file, err := os.Open(directory)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.Syncfs(int(file.Fd())), file.Close()); err != nil {
		return fmt.Errorf("cannot flush the file system of %s: %w", directory, err)
	}
	return nil
}
