package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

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
	return &process.Sandbox{Landlock: landlock, Secret: []string{f.credentials, f.place.Secrets}, State: filepath.Join(f.volume, "tripod")}, nil
}

// keyExposure says why a program that a database superuser starts could read the guard's key, or returns "".
func keyExposure(key string, database *syscall.Credential, sandbox *process.Sandbox) string {
	const risk = "a database superuser can read the key of tripod-guard and falsely confirm a fence, because "
	if sandbox != nil && !sandbox.Landlock {
		return risk + "the guard has the database's user and does not use Landlock. Use a node with Linux 6.2 or newer (see docs/non-root.md)"
	}
	var file syscall.Stat_t
	if database == nil || syscall.Stat(key, &file) != nil {
		return ""
	}
	inGroup := file.Gid == database.Gid || slices.Contains(database.Groups, file.Gid)
	if file.Mode&syscall.S_IROTH != 0 || inGroup && file.Mode&syscall.S_IRGRP != 0 {
		return risk + "the pod's fsGroup or the Secret's defaultMode lets the database's user read it. Run `tripodctl drop-root`"
	}
	return ""
}
