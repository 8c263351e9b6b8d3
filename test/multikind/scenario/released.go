package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"tripod.dev/tripod/deploy/ledger"
)

// BuildRelease returns the directory with the programs of a released commit. bin is the checkout's directory of programs.
func BuildRelease(ctx context.Context, bin, commit string) (string, error) {
	if out, err := exec.CommandContext(ctx, filepath.Join(bin, "../test/released/build.sh"), commit).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w: %s", commit, err, out)
	}
	return filepath.Join(bin, "released", commit), nil
}

// InstallRelease returns a new directory with a release's programs, and with the lab's current ones. The caller removes it.
func InstallRelease(bin, released string) (string, error) {
	installed, err := os.MkdirTemp(bin, "installed-")
	if err != nil {
		return "", err
	}
	for _, programs := range []string{bin, released} {
		entries, readErr := os.ReadDir(programs)
		err = errors.Join(err, readErr)
		for _, e := range entries {
			if e.Type().IsRegular() {
				err = errors.Join(err, installProgram(programs, e.Name(), installed))
			}
		}
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(installed))
	}
	return installed, nil
}

// installProgram replaces a program with a hard link, so that running processes keep the old one.
func installProgram(from, program, into string) error {
	if err := os.RemoveAll(filepath.Join(into, program)); err != nil {
		return err
	}
	return os.Link(filepath.Join(from, program), filepath.Join(into, program))
}

// DeployOnRelease is Deploy for a fleet that runs a released commit, whose Datasets lack the field minimumReplicas.
func (f *Fleet) DeployOnRelease(ctx context.Context) error {
	f.released = true
	return f.deploy(ctx, ledger.Params{AllowOneReplica: true})
}
