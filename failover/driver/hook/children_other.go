//go:build !unix

package hook

import "os/exec"

// endWithChildren leaves the killing to os/exec. No agent runs on these systems.
func endWithChildren(*exec.Cmd) {}
