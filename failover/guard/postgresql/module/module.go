// Package module holds the compiled modules that a guard gives its PostgreSQL to load:
// source/ says what they do, build.sh makes them. A program that was built before them
// has none.
package module

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
)

//go:embed all:built
var built embed.FS

// For returns the module for a major version of PostgreSQL on this kind of machine.
func For(major string) ([]byte, error) {
	content, err := built.ReadFile("built/tripod_commits-" + major + "-" + runtime.GOARCH + ".so")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("this build of tripod-guard has no extension module for PostgreSQL %s on %s",
			major, runtime.GOARCH)
	}
	return content, err
}
