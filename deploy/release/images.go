package main

import (
	"archive/tar"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"tripod.dev/tripod/deploy/image"
)

// images describes the images of one version.
type images struct {
	version, registry string
	compression       int
	// folders hold the programs, each for one architecture. The subdirectory archiver-image has the unpacked packages of that set.
	folders []string
}

func (i images) write(out string) error {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	for _, part := range []string{"agent", "archiver", "guard", "hub"} {
		reference := i.registry + "/" + part + ":" + i.version
		if _, err := name.NewTag(reference); err != nil {
			return fmt.Errorf("name the image %s: %w", reference, err)
		}
		var index v1.ImageIndex = empty.Index
		for _, folder := range i.folders {
			one, err := i.image(folder, part)
			if err != nil {
				return fmt.Errorf("make the image %s: %w", reference, err)
			}
			config, err := one.ConfigFile()
			if err != nil {
				return err
			}
			index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: one, Descriptor: v1.Descriptor{Platform: config.Platform()}})
		}
		// containerd and Docker read the first name, skopeo reads the second.
		names := map[string]string{"io.containerd.image.name": reference, "org.opencontainers.image.ref.name": i.version}
		path := filepath.Join(out, "tripod-"+part+"_"+i.version+".oci.tar")
		if err := writeArchive(path,
			mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Descriptor: v1.Descriptor{Annotations: names}})); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		fmt.Printf("%s\t%s\n", reference, path)
	}
	return nil
}

func (i images) image(folder, part string) (v1.Image, error) {
	if part == "archiver" {
		guard, err := os.ReadFile(filepath.Join(folder, "tripod-guard"))
		if err != nil {
			return nil, err
		}
		return image.Archiver(i.compression, guard, filepath.Join(folder, "archiver-image"))
	}
	program, err := os.ReadFile(filepath.Join(folder, "tripod-"+part))
	if err != nil {
		return nil, err
	}
	var more []image.File
	if part == "hub" {
		if more, err = besideHub(folder); err != nil {
			return nil, err
		}
	}
	return image.Of(i.compression, image.File{Path: "tripod-" + part, Mode: 0o755, Content: program}, more...)
}

// besideHub returns tripodctl, which hands out the first kubeconfig, and the public
// CAs for OIDC issuers and hooks.
func besideHub(folder string) ([]image.File, error) {
	authorities, err := image.PublicAuthorities(os.DirFS("/"))
	if err != nil {
		return nil, err
	}
	tripodctl, err := os.ReadFile(filepath.Join(folder, "tripodctl"))
	return []image.File{
		{Path: "tripodctl", Mode: 0o755, Content: tripodctl},
		{Path: "etc/ssl/", Mode: 0o755},
		{Path: "etc/ssl/cert.pem", Mode: 0o644, Content: authorities},
	}, err
}

func writeArchive(path string, index v1.ImageIndex) error {
	folder, err := os.MkdirTemp("", "tripod-image")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	if _, err := layout.Write(folder, index); err != nil {
		return err
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(file)
	return errors.Join(archive.AddFS(os.DirFS(folder)), archive.Close(), file.Close())
}
