package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

const caBundle = "etc/ssl/cert.pem"

// Archiver makes the image of PostgreSQL's archiver sidecar. guard is the binary of tripod-guard, and the directory
// packages has the unpacked Debian packages of pgBackRest and of the public CAs, for the same architecture.
func Archiver(compression int, guard []byte, packages string) (v1.Image, error) {
	tree := os.DirFS(packages)
	if _, err := fs.Stat(tree, "usr/bin/pgbackrest"); err != nil {
		return nil, fmt.Errorf("the directory %s does not contain pgBackRest: %w", packages, err)
	}
	authorities, err := PublicAuthorities(tree)
	if err != nil {
		return nil, err
	}
	base, err := Of(compression, File{"tripod-guard", 0o755, guard}, File{"etc/ssl/", 0o755, nil}, File{caBundle, 0o644, authorities})
	if err != nil {
		return nil, err
	}
	content, err := packTree(tree)
	if err != nil {
		return nil, fmt.Errorf("cannot pack %s: %w", packages, err)
	}
	layer, err := compress(compression, content)
	if err != nil {
		return nil, err
	}
	environment := []string{"PATH=/:/usr/bin", "SSL_CERT_FILE=/" + caBundle}
	configured, err := mutate.Config(base, v1.Config{Entrypoint: []string{"/tripod-guard"}, Env: environment, WorkingDir: "/"})
	if err != nil {
		return nil, fmt.Errorf("cannot configure image: %w", err)
	}
	return mutate.AppendLayers(configured, layer)
}

// PublicAuthorities returns the CAs of Debian's package ca-certificates below root. /etc/ssl would add a machine's private CAs.
func PublicAuthorities(root fs.FS) (bundle []byte, _ error) {
	paths, _ := fs.Glob(root, "usr/share/ca-certificates/mozilla/*.crt") // The pattern is well formed.
	if len(paths) == 0 {
		return nil, errors.New("no public CA certificates were found: install Debian's package ca-certificates")
	}
	for _, path := range paths {
		one, err := fs.ReadFile(root, path)
		if err != nil {
			return nil, err
		}
		bundle = append(append(bundle, one...), '\n')
	}
	return bundle, nil
}

// packTree omits owners and times, so that the layer is reproducible.
func packTree(tree fs.FS) ([]byte, error) {
	var buffer bytes.Buffer
	archive := tar.NewWriter(&buffer)
	err := fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		header := tar.Header{Name: path, Mode: int64(info.Mode().Perm())}
		var content []byte
		switch {
		case entry.IsDir():
			header.Name += "/"
		case entry.Type() == fs.ModeSymlink:
			header.Typeflag = tar.TypeSymlink
			header.Linkname, err = fs.ReadLink(tree, path)
		default:
			content, err = fs.ReadFile(tree, path)
			header.Size = int64(len(content))
		}
		if err := errors.Join(err, archive.WriteHeader(&header)); err != nil {
			return err
		}
		_, err = archive.Write(content)
		return err
	})
	err = errors.Join(err, archive.Close())
	return buffer.Bytes(), err
}
