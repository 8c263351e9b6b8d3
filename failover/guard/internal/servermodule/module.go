// Package servermodule holds the library that the guard preloads into MariaDB and MySQL, and reads its reports.
// source/ says what the library does, and build.sh compiles it.
package servermodule

import (
	"bufio"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"strings"
)

//go:embed all:built
var built embed.FS

// DeletedRelayLogs names the series of files in the data directory to which the module renames the relay logs that clients delete.
const DeletedRelayLogs = "tripod.deleted-relay"

// Library returns the module for this architecture.
func Library() ([]byte, error) {
	content, err := built.ReadFile("built/tripod_module-" + runtime.GOARCH + ".so")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("this build of tripod-guard has no module for %s", runtime.GOARCH)
	}
	return content, err
}

// Settings names the system variables that only sessions with the user variable @tripod_guard can change.
type Settings struct {
	// Global are the variables whose global values are protected.
	Global []string
	// Session are the variables whose session values are protected, and ReplicaSession those for which that
	// applies only while the server is read-only. Tripod's own accounts can change both.
	Session, ReplicaSession []string
}

// Environment returns env with the variables that load the module at path. The product is MariaDB or MySQL.
func Environment(env []string, path, product string, settings Settings) []string {
	const preload = "LD_PRELOAD="
	env = append(slices.Clone(env), "TRIPOD_PRODUCT="+product, "TRIPOD_GLOBAL_SETTINGS="+strings.Join(settings.Global, " "),
		"TRIPOD_SESSION_SETTINGS="+strings.Join(settings.Session, " "), "TRIPOD_REPLICA_SESSION_SETTINGS="+strings.Join(settings.ReplicaSession, " "))
	if i := slices.IndexFunc(env, func(v string) bool { return strings.HasPrefix(v, preload) }); i >= 0 {
		env[i] += " " + path
		return env
	}
	return append(env, preload+path)
}

// Event is what the module reports.
type Event string

const (
	// Loaded means that the module is in effect.
	Loaded Event = "loaded"
	// Unsupported means that the server lacks something. The detail is the failed condition.
	Unsupported Event = "unsupported"
	// IgnoredSetting means that a SET had no effect. The detail is the variable.
	IgnoredSetting Event = "setting"
	// RefusedReplica means that a replica was not allowed to acknowledge commits. The detail is its account.
	RefusedReplica Event = "replica"
)

// ReadReports reads a server's standard output to its end. It copies the server's own output to other.
func ReadReports(output io.Reader, other io.Writer, handle func(event Event, detail string)) {
	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadString('\n')
		own, report, found := strings.Cut(line, "tripod-module: ")
		_, _ = io.WriteString(other, own) // the server must never block on its output
		if found {
			event, detail, _ := strings.Cut(strings.TrimSuffix(report, "\n"), " ")
			handle(Event(event), strings.ToValidUTF8(detail, "?"))
		}
		if err != nil {
			return
		}
	}
}
