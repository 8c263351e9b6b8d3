// Package durable replaces files so that a kill or a loss of power leaves the old file or the
// new one, and never a part of either.
package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// WriteFile replaces a file, and returns when the new one is on the disk. The writers of one
// path must take turns. A write that is killed leaves path+".new", which the next write replaces.
func WriteFile(path string, data []byte, mode os.FileMode) error {
	return WritePrepared(path, data, mode, func(string) error { return nil })
}

// WritePrepared is WriteFile with a step that changes the new file under its temporary name, for example its owner.
func WritePrepared(path string, data []byte, mode os.FileMode, prepare func(temporary string) error) error {
	// O_EXCL follows no symbolic link that another user has put there.
	const flag = os.O_CREATE | os.O_EXCL | os.O_WRONLY
	next, err := os.OpenFile(path+".new", flag, mode)
	if errors.Is(err, os.ErrExist) && os.Remove(path+".new") == nil {
		next, err = os.OpenFile(path+".new", flag, mode)
	}
	if err != nil {
		return err
	}
	if err := prepare(next.Name()); err != nil {
		return errors.Join(err, next.Close(), os.Remove(next.Name()))
	}
	return replace(path, next, data)
}

// WriteConcurrently is WriteFile with mode 0600 for writers that do not take turns: the last
// one wins. A write that is killed leaves a hidden file beside path.
func WriteConcurrently(path string, data []byte) error {
	next, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	return replace(path, next, data)
}

func replace(path string, next *os.File, data []byte) error {
	_, err := next.Write(data)
	if err = errors.Join(err, next.Sync(), next.Close()); err == nil {
		err = Rename(next.Name(), path)
	}
	if err != nil {
		_ = os.Remove(next.Name()) // gone already when only the folder's sync has failed
	}
	return err
}

// Rename moves a file or folder within its folder, and returns when the new name is on the disk.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir returns when the names that were made, changed or removed in a folder are on the disk.
func SyncDir(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
