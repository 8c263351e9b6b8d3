// Package buildversion tells a program its version, however it was built.
package buildversion

import (
	"runtime/debug"
	"strings"
)

// Complete returns linked, unless the linker left it at "dev" and the program comes
// from `go install MODULE@VERSION`: then that version, without its v.
func Complete(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok && linked == "dev" && info.Main.Sum != "" {
		return strings.TrimPrefix(info.Main.Version, "v")
	}
	return linked
}
