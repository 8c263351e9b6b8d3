package rootfs

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

const (
	// hostUsr is where tests see the host's /usr.
	hostUsr = "usr/host"
	// hostProcessVariable has the ID of a process in the host's mount namespace. It is set only in the toolbox.
	hostProcessVariable = "TRIPOD_HOST_PID"
	hostPathVariable    = "TRIPOD_HOST_PATH"
)

// Inside reports whether this process sees the toolbox in the place of /usr.
func Inside() bool { return os.Getenv(hostProcessVariable) != "" }

// Environment returns the variables that change for a child of this process in the toolbox.
// goRoot is the host's GOROOT, or empty.
func Environment(goRoot string) []string {
	variables := []string{
		hostProcessVariable + "=" + strconv.Itoa(os.Getpid()), hostPathVariable + "=" + os.Getenv("PATH"),
		"SSL_CERT_FILE=/" + certificates, "LANG=C.UTF-8", "LC_ALL=", "SHELL=/bin/bash",
	}
	path := "/usr/sbin:/usr/bin"
	if rest, hidden := strings.CutPrefix(goRoot, "/usr/"); hidden {
		goRoot = "/" + hostUsr + "/" + rest
	}
	if goRoot != "" {
		path += ":" + goRoot + "/bin"
	}
	return append(variables, "GOROOT="+goRoot, "PATH="+path)
}

// OnHost prepares a command that runs in directory with the host's programs, also if the caller is in the toolbox.
func OnHost(ctx context.Context, directory string, argv ...string) *exec.Cmd {
	if Inside() {
		argv = append([]string{"nsenter", "--target", os.Getenv(hostProcessVariable), "--mount", "--",
			"/usr/bin/env", "--chdir", directory, "-u", hostProcessVariable, "-u", "GOROOT", "-u", "SSL_CERT_FILE",
			"PATH=" + os.Getenv(hostPathVariable)}, argv...)
	}
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	command.Dir = directory
	return command
}
