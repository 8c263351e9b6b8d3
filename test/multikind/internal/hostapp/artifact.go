package hostapp

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"tripod.dev/tripod/test/multikind/lab"
)

// CorruptVersion is the version whose image has the checksum of another artifact.
const CorruptVersion = "corrupt"

//go:embed tomcat
var tomcatBase embed.FS

// Image returns the image of a version.
func Image(version string) string { return "example.test/shop-hosts:" + version }

// Artifact returns a version's CATALINA_BASE as a tar.gz archive, and its SHA-256 checksum.
func Artifact(version string) (archive []byte, digest string, _ error) {
	var buffer bytes.Buffer
	compressed := gzip.NewWriter(&buffer)
	files := tar.NewWriter(compressed)
	err := fs.WalkDir(tomcatBase, "tomcat", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, _ := tomcatBase.ReadFile(path) // It is embedded.
		content = bytes.ReplaceAll(content, []byte("@VERSION@"), []byte(version))
		if err := files.WriteHeader(&tar.Header{Name: strings.TrimPrefix(path, "tomcat/"), Mode: 0o644, Size: int64(len(content))}); err != nil {
			return err
		}
		_, err = files.Write(content)
		return err
	})
	err = errors.Join(err, files.Close(), compressed.Close())
	return buffer.Bytes(), fmt.Sprintf("%x", sha256.Sum256(buffer.Bytes())), err
}

// LoadImages gives every node the images of some versions.
func LoadImages(ctx context.Context, l *lab.Lab, versions ...string) error {
	for _, version := range versions {
		archive, digest, err := Artifact(version)
		if version == CorruptVersion {
			_, digest, err = Artifact("v1")
		}
		if err == nil {
			err = l.LoadHostProxy(ctx, Image(version), archive, digest+"  artifact.tar.gz\n")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
