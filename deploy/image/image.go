// Package image makes container images of static programs, without a container
// engine. The same inputs give the same bytes.
package image

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// File is a file of an image, by its path from the root; a folder's path ends in a slash.
type File struct {
	Path    string
	Mode    int64
	Content []byte
}

// users are numbers, because the kubelet cannot check runAsNonRoot against a name.
// The guard runs as the user that its database's pod names.
var users = map[string]string{"tripod-agent": "65532:65532", "tripod-hub": "65532:65532"}

// Of makes an image that starts program, for the architecture that program was built
// for. compression is a level of gzip.
func Of(compression int, program File, more ...File) (v1.Image, error) {
	architecture, err := staticArchitecture(program.Content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", program.Path, err)
	}
	content, err := pack(append([]File{
		{"etc/", 0o755, nil},
		{"etc/passwd", 0o644, []byte("root:x:0:0::/:\nnonroot:x:65532:65532::/:\n")},
		{"etc/group", 0o644, []byte("root:x:0:\nnonroot:x:65532:\n")},
		{"tmp/", 0o1777, nil},
		program,
	}, more...))
	if err != nil {
		return nil, fmt.Errorf("cannot write layer: %w", err)
	}
	layer, err := compress(compression, content)
	if err != nil {
		return nil, err
	}
	base, err := mutate.ConfigFile(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), &v1.ConfigFile{
		Architecture: architecture, OS: "linux", RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Entrypoint: []string{"/" + program.Path}, Env: []string{"PATH=/"}, WorkingDir: "/", User: users[program.Path]},
	})
	if err != nil {
		return nil, fmt.Errorf("cannot configure image: %w", err)
	}
	return mutate.AppendLayers(base, layer)
}

func compress(level int, content []byte) (v1.Layer, error) {
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil },
		tarball.WithCompressionLevel(level), tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, fmt.Errorf("cannot compress layer: %w", err)
	}
	return layer, nil
}

// staticArchitecture refuses a program that needs a loader and libraries, which its
// image would not have.
func staticArchitecture(program []byte) (string, error) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return "", fmt.Errorf("not a Linux binary: %w", err)
	}
	for _, part := range file.Progs {
		if part.Type == elf.PT_INTERP {
			return "", errors.New("the binary is linked dynamically: build it with CGO_ENABLED=0, as make build does")
		}
	}
	switch file.Machine {
	case elf.EM_X86_64:
		return "amd64", nil
	case elf.EM_AARCH64:
		return "arm64", nil
	}
	return "", fmt.Errorf("the binary is built for architecture %s, but images can be built only for amd64 and arm64", file.Machine)
}

func pack(files []File) ([]byte, error) {
	var buffer bytes.Buffer
	archive := tar.NewWriter(&buffer)
	for _, file := range files {
		if err := archive.WriteHeader(&tar.Header{Name: file.Path, Mode: file.Mode, Size: int64(len(file.Content))}); err != nil {
			return nil, err
		}
		if _, err := archive.Write(file.Content); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return buffer.Bytes(), err
}
