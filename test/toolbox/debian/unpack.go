package debian

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/mikelolasagasti/xz"
	"golang.org/x/sync/errgroup"
)

const parallelDownloads = 6

// mergedLinks exist before anything is unpacked, so that a package that names a directory by its
// old path fills the new one: Debian 12's merged /usr, and /var/run.
var mergedLinks = map[string]string{
	"bin": "usr/bin", "sbin": "usr/sbin", "lib": "usr/lib", "lib64": "usr/lib64", "var/run": "../run",
}

// Download fills the cache, so that Unpack needs no network.
func (a *Archive) Download(ctx context.Context, packages []Package) error {
	return a.each(ctx, packages, func(string) error { return nil })
}

// Unpack writes the files of the packages into directory, and replaces those that exist. They belong
// to the caller, and have no setuid or setgid bit.
func (a *Archive) Unpack(ctx context.Context, directory string, packages []Package) error {
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(directory)
	if err != nil {
		return err
	}
	defer root.Close()
	for link, target := range mergedLinks {
		if err := errors.Join(makeDirectory(root, path.Dir(link), 0o755), makeDirectory(root, path.Join(path.Dir(link), target), 0o755)); err != nil {
			return err
		}
		if err := root.Symlink(target, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return a.each(ctx, packages, func(file string) error { return extract(file, root) })
}

func (a *Archive) each(ctx context.Context, packages []Package, use func(file string) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDownloads)
	for _, p := range packages {
		group.Go(func() error {
			file, err := a.download(ctx, p)
			if err == nil {
				err = use(file)
			}
			if err != nil {
				return fmt.Errorf("package %s: %w", p.Name, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func extract(deb string, root *os.Root) error {
	file, err := os.Open(deb)
	if err != nil {
		return err
	}
	defer file.Close()
	data, err := dataMember(bufio.NewReader(file))
	if err != nil {
		return err
	}
	for files := tar.NewReader(data); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = extractEntry(root, header, files)
		}
		if err != nil {
			return err
		}
	}
}

// dataMember returns the decompressed data.tar of a package, which is an ar archive; see deb(5).
func dataMember(deb *bufio.Reader) (io.Reader, error) {
	for skip := len("!<arch>\n"); ; {
		var header [60]byte
		if _, err := deb.Discard(skip); err != nil {
			return nil, fmt.Errorf("find data.tar: %w", err)
		}
		if _, err := io.ReadFull(deb, header[:]); err != nil {
			return nil, fmt.Errorf("find data.tar: %w", err)
		}
		size, err := strconv.Atoi(strings.TrimSpace(string(header[48:58])))
		if err != nil {
			return nil, fmt.Errorf("find data.tar: %w", err)
		}
		switch member := io.LimitReader(deb, int64(size)); strings.TrimRight(string(header[:16]), " /") {
		case "data.tar.xz":
			return xz.NewReader(member, 0)
		case "data.tar.gz":
			return gzip.NewReader(member)
		}
		skip = size + size%2
	}
}

func extractEntry(root *os.Root, header *tar.Header, content io.Reader) error {
	name := path.Clean(header.Name)
	// The archiver's image is distributed, so it needs the licenses of its packages.
	if isLicense, _ := path.Match("usr/share/doc/*/copyright", name); isLicense && header.Typeflag == tar.TypeReg {
		if err := makeDirectory(root, path.Dir(name), 0o755); err != nil {
			return err
		}
	} else if _, merged := mergedLinks[name]; merged || name == "." || skipped(name) {
		return nil
	}
	if header.Typeflag == tar.TypeDir {
		return makeDirectory(root, name, header.FileInfo().Mode()&(fs.ModePerm|fs.ModeSticky))
	}
	// A running program keeps the old file.
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch header.Typeflag {
	case tar.TypeSymlink:
		return root.Symlink(header.Linkname, name)
	case tar.TypeLink:
		return root.Link(path.Clean(header.Linkname), name)
	case tar.TypeReg:
		file, err := root.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(file, content)
		return errors.Join(err, file.Chmod(header.FileInfo().Mode().Perm()), file.Close())
	}
	return nil
}

// makeDirectory ignores the umask, because databases run as other users.
func makeDirectory(root *os.Root, name string, mode fs.FileMode) error {
	if err := root.MkdirAll(name, 0o755); err != nil {
		return err
	}
	return root.Chmod(name, mode)
}
