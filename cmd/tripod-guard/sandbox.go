package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/process"
)

// Values of --landlock.
const (
	landlockAuto    = "auto"
	landlockRequire = "require"
	landlockOff     = "off"
)

// sandbox returns nil if the database runs as another user, or if the guard is not PID 1 and therefore
// reports the database as unguarded.
func (f *flags) sandbox() (*process.Sandbox, error) {
	if f.landlock != landlockAuto && f.landlock != landlockRequire && f.landlock != landlockOff {
		return nil, fmt.Errorf("--landlock is %q, but must be auto, require or off", f.landlock)
	}
	if f.place.User != nil || os.Getpid() != 1 {
		return nil, nil
	}
	landlock := f.landlock != landlockOff && process.LandlockAvailable()
	if !landlock && f.landlock == landlockRequire {
		return nil, errors.New("--landlock is require, but Landlock is unavailable. Use a node with Linux 6.2 or newer that has Landlock enabled, " +
			"and a seccomp profile that allows it")
	}
	if !landlock {
		slog.Warn("Landlock is not in use, so a database superuser can read the guard's key and edit its state file; see docs/non-root.md")
	}
	return &process.Sandbox{Landlock: landlock, Secret: []string{f.credentials, f.place.Secrets}, State: filepath.Join(f.volume, "tripod")}, nil
}
