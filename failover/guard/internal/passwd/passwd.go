// Package passwd names users that the image does not know, such as a UID that OpenShift assigns.
// PostgreSQL's binaries and MySQL's socket authentication look the name up.
package passwd

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

const path = "/etc/passwd"

// Ensure returns the name of a UID. If the UID has no entry, Ensure adds one with the given name.
func Ensure(uid, gid int, name string) (string, error) {
	// os/user is of no use here: it caches the current user, and invents that user from the environment.
	content, _ := os.ReadFile(path) // A missing file fails below.
	for line := range strings.Lines(string(content)) {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[2] == strconv.Itoa(uid) {
			return fields[0], nil
		}
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return "", fmt.Errorf("the database needs an entry for UID %d in %s, and tripod-guard cannot add it. "+
			"Mount the file passwd from the volume with tripod-guard's binary at that path, as docs/non-root.md shows: %w", uid, path, err)
	}
	_, err = fmt.Fprintf(file, "%s:x:%d:%d::/:/bin/sh\n", name, uid, gid)
	if err == nil && os.Geteuid() == 0 { // The mounted file is writable for every user.
		err = file.Chmod(0o644)
	}
	return name, errors.Join(err, file.Close())
}
