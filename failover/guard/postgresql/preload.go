package postgresql

import (
	"context"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/postgresql/module"
)

// Prepare puts the module in place that holds commits back, and finds out whether this
// PostgreSQL loads it. One that does not must never keep the database from starting:
// it then runs without, and the guard says so.
//
// A module that has loaded once is not tried again. The programs do not change while the guard
// runs, so a later failure would be the volume's, and says nothing about commits.
func (e *Engine) Prepare(ctx context.Context) {
	path, err := e.placeModule()
	if e.module != "" {
		return
	}
	if err == nil {
		err = e.tryModule(ctx, path)
	}
	if err == nil {
		e.module = path
	}
	e.enforce(err)
}

// placeModule writes the module for the copy's version of PostgreSQL to the volume.
func (e *Engine) placeModule() (path string, err error) {
	version, err := nofollow.ReadFile(e.data("PG_VERSION"))
	if err != nil {
		return "", fmt.Errorf("cannot read the data directory's PostgreSQL version: %w", err)
	}
	content, err := module.For(strings.TrimSpace(string(version)))
	if err != nil {
		return "", err
	}
	path = e.volume.Path("tripod", "tripod_commits.so")
	return path, e.writeOwned(path, content, 0o600)
}

// tryModule lets PostgreSQL load the module as it does at a start, up to the point where
// it knows how much memory it needs. None of the copy's own settings count.
func (e *Engine) tryModule(ctx context.Context, path string) error {
	if err := e.removeLockFile(); err != nil {
		return err
	}
	_, err := e.tool(ctx, "", "postgres", "-D", e.data(), "--config-file=/dev/null", "-c", "shared_preload_libraries="+library(path),
		"-C", "shared_memory_size")
	if err != nil {
		return fmt.Errorf("this PostgreSQL server cannot load tripod-guard's module: %w", err)
	}
	return nil
}

// library is an element of shared_preload_libraries.
func library(path string) string { return `"` + path + `"` }

// preload are the arguments that make PostgreSQL load the module after the libraries of the
// options, or of ALTER SYSTEM: the last one is asked first. The command line wins over both.
func (e *Engine) preload(altered map[string]string) []string {
	if e.module == "" {
		return nil
	}
	libraries, has := altered["shared_preload_libraries"]
	if !has {
		libraries = e.started["shared_preload_libraries"]
	}
	if strings.TrimSpace(libraries) != "" {
		libraries += ", "
	}
	return []string{"-c", "shared_preload_libraries=" + libraries + library(e.module), "-c", "tripod.exempt_role=" + MonitorUser,
		"-c", "tripod.owned_settings=" + strings.Join(parameters.Owned(), " ") + " "}
}

// least is the module's setting for a dataset's parameter synchronous_commit: "session"
// lets each session choose, while no standby is waited for, to be answered before the
// primary's own disk has its commit.
func least(choice string) string {
	if choice == "session" {
		return "tripod.least_synchronous_commit = off\n"
	}
	return ""
}
