package image

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"tripod.dev/tripod/test/toolbox/debian"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

// Builder makes images from pinned Debian packages.
type Builder struct {
	// Cache is the directory of the archives.
	Cache   string
	Toolbox rootfs.Root
	Report  func(string)
}

// recipe changes when this code makes another image of the same packages.
const recipe = "packages 6"

// packageImage is an image whose top layer has a set of packages.
type packageImage struct {
	reference string
	set       debian.Set
	// inputs is whatever else decides the content.
	inputs any
	// adapt changes the unpacked tree, and finish turns the layer into the image.
	adapt  func(root string) error
	finish func(v1.Layer) (v1.Image, error)
}

func (b Builder) build(ctx context.Context, image packageImage) (Archive, error) {
	packages, err := debian.Pinned(runtime.GOARCH, image.set)
	if err != nil {
		return Archive{}, err
	}
	sum := sha256.Sum256(fmt.Append(nil, recipe, debian.Digest(packages), image.inputs))
	return cached(b.Cache, image.reference, hex.EncodeToString(sum[:]), func() (v1.Image, error) {
		root, err := b.unpack(ctx, image.reference, packages)
		defer os.RemoveAll(root)
		if err != nil {
			return nil, err
		}
		if err := image.adapt(root); err != nil {
			return nil, err
		}
		content, err := pack(root)
		if err != nil {
			return nil, err
		}
		files, err := layer(content)
		if err != nil {
			return nil, err
		}
		return image.finish(files)
	})
}

// unpack fills a new directory, which the caller removes even after an error.
func (b Builder) unpack(ctx context.Context, reference string, packages []debian.Package) (root string, err error) {
	b.Report("building the image " + reference + " from Debian's packages")
	downloads, err := rootfs.FindCache()
	if err != nil {
		return "", err
	}
	if root, err = os.MkdirTemp(b.Cache, "packages-"); err != nil {
		return "", err
	}
	return root, errors.Join(downloads.Archive(ctx, b.Report).Unpack(ctx, root, packages), downloads.ReturnToOwner())
}

// addUsers completes a tree that is a whole image.
func (b Builder) addUsers(ctx context.Context, root, users, groups string) error {
	for path, content := range map[string]string{
		"etc/passwd":        "root:x:0:0:root:/root:/bin/bash\n" + users,
		"etc/group":         "root:x:0:\n" + groups,
		"etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
	} {
		if err := os.WriteFile(filepath.Join(root, path), []byte(content), 0o644); err != nil {
			return fmt.Errorf("add users: %w", err)
		}
	}
	return b.Toolbox.CacheLibraries(ctx, root)
}

// pack writes the tree below root as a layer: everything belongs to root except
// PostgreSQL's folders, and times are zero.
func pack(root string) ([]byte, error) {
	var buffer bytes.Buffer
	archive := tar.NewWriter(&buffer)
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err != nil || name == "." {
			return err
		}
		return packEntry(archive, path, name, entry)
	})
	if err != nil {
		return nil, fmt.Errorf("pack image: %w", err)
	}
	if err := archive.Close(); err != nil {
		return nil, fmt.Errorf("pack image: %w", err)
	}
	return buffer.Bytes(), nil
}

func packEntry(archive *tar.Writer, path, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	target := ""
	if info.Mode()&fs.ModeSymlink != 0 {
		if target, err = os.Readlink(path); err != nil {
			return err
		}
	}
	header, err := tar.FileInfoHeader(info, target)
	if err != nil {
		return err
	}
	*header = tar.Header{Typeflag: header.Typeflag, Name: name, Linkname: target, Mode: header.Mode, Size: header.Size}
	if info.IsDir() {
		header.Name += "/"
	}
	if slices.Contains(postgresqlFolders, name) {
		header.Uid, header.Gid = PostgreSQLUser, PostgreSQLUser
	}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(archive, file)
	return err
}
