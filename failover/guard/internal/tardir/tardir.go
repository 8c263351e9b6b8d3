// Package tardir streams a database's data directory as a tar archive. A database server may own either directory, so no
// symbolic link is followed out of it.
package tardir

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Pack writes the directory name below parent.
func Pack(parent, name string, output io.Writer) error {
	root, err := os.OpenRoot(parent)
	if err != nil {
		return err
	}
	defer root.Close()
	directory, err := fs.Sub(root.FS(), name)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(output)
	return errors.Join(archive.AddFS(directory), archive.Close())
}

// Unpack fills an empty directory, and reads nothing after the end of the archive. It accepts only files and directories,
// and makes each file durable. With an owner, it gives them to that user.
func Unpack(ctx context.Context, input io.Reader, directory string, owner *syscall.Credential) error {
	root, err := os.OpenRoot(directory)
	if err != nil {
		return err
	}
	defer root.Close()
	directories := []string{"."}
	for archive := tar.NewReader(input); ctx.Err() == nil; {
		entry, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return finishDirectories(root, directories, owner)
		case err != nil:
		case entry.Typeflag == tar.TypeDir:
			directories = append(directories, filepath.Clean(entry.Name))
			err = root.MkdirAll(filepath.Clean(entry.Name), 0o700)
		case entry.Typeflag == tar.TypeReg:
			err = unpackFile(root, entry.Name, archive, owner)
		default:
			err = fmt.Errorf("%q is neither a file nor a directory", entry.Name)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func unpackFile(root *os.Root, name string, content io.Reader, owner *syscall.Credential) error {
	file, err := root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, finish(file, owner))
}

func finishDirectories(root *os.Root, names []string, owner *syscall.Credential) error {
	for _, name := range names {
		directory, err := root.Open(name)
		if err == nil {
			err = finish(directory, owner)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func finish(file *os.File, owner *syscall.Credential) (err error) {
	if owner != nil {
		err = file.Chown(int(owner.Uid), int(owner.Gid))
	}
	return errors.Join(err, file.Sync(), file.Close())
}
