// Package nofollow accesses files in directories that the database can write to. A superuser can put a symbolic link there,
// and the guard would follow it with its own permissions: it would copy its key to the database, or overwrite its state file.
//
// Only the last element of a path is checked, because pg_wal may be a link to another claim. A link to a directory exposes only
// files with the name that the guard asks for, so a name that the database has chosen must be validated first.
package nofollow

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// ErrLink is the error for a path that is a symbolic link.
var ErrLink = errors.New("tripod-guard does not follow this symbolic link. Replace it with a file")

func open(path string, flag int, mode fs.FileMode) (*os.File, error) {
	// O_NONBLOCK keeps a named pipe from blocking the call.
	file, err := os.OpenFile(path, flag|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, mode)
	if errors.Is(err, syscall.ELOOP) {
		err = fmt.Errorf("%s: %w", path, ErrLink)
	}
	return file, err
}

// Open is like os.Open.
func Open(path string) (*os.File, error) { return open(path, os.O_RDONLY, 0) }

// Create is like os.Create.
func Create(path string) (*os.File, error) {
	return open(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o666)
}

// ReadFile is like os.ReadFile.
func ReadFile(path string) (content []byte, err error) {
	err = with(path, os.O_RDONLY, 0, func(file *os.File) (err error) {
		content, err = io.ReadAll(file)
		return err
	})
	return content, err
}

// WriteFile is like os.WriteFile.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	return with(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode, func(file *os.File) error {
		_, err := file.Write(content)
		return err
	})
}

// Chmod is like os.Chmod.
func Chmod(path string, mode fs.FileMode) error {
	return with(path, os.O_RDONLY, 0, func(file *os.File) error { return file.Chmod(mode) })
}

// Truncate is like os.Truncate.
func Truncate(path string, size int64) error {
	return with(path, os.O_WRONLY, 0, func(file *os.File) error { return file.Truncate(size) })
}

func with(path string, flag int, mode fs.FileMode, use func(*os.File) error) error {
	file, err := open(path, flag, mode)
	if err != nil {
		return err
	}
	return errors.Join(use(file), file.Close())
}
