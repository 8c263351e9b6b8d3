package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"path"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/internal/guardpod"
)

//go:embed user.sh
var userScript string

// chooseUser returns the user that runs the guard and the database, or nil if the guard must run as root.
func (t *examination) chooseUser(ctx context.Context, db database, template, running *corev1.PodSpec) (*guardpod.User, error) {
	if t.RunAsRoot {
		return nil, nil
	}
	output, err := t.script(ctx, t.Cluster, userScript, db.layout.writtenDirectories()...)
	if err != nil {
		return nil, fmt.Errorf("cannot inspect the user of the database's container: %w", err)
	}
	user, obstacle := nonRootUser(parseInspection(output), db, template, running)
	switch {
	case user == nil:
		t.note("Tripod's supervisor process (tripod-guard) will run as root, because %s. The database itself does not. "+
			"To run without root, see docs/non-root.md.", obstacle)
	case guardpod.FSGroup(running) == nil:
		t.note("The pod will run without root, and has no fsGroup. If UID %d cannot write to a new volume, the standbys will not start. "+
			"In that case, set fsGroup in the StatefulSet, or pass --run-as-root.", user.UID)
	}
	return user, nil
}

// writtenDirectories are the existing directories in which the guard creates or renames entries.
func (l layout) writtenDirectories() []string {
	directories := []string{l.volume}
	if l.data != l.volume {
		directories = append(directories, path.Dir(l.data))
	}
	if l.walMount != "" {
		directories = append(directories, l.walMount)
	}
	return directories
}

// nonRootUser interprets the output of userScript. If the guard needs root, it returns the reason instead of a user.
func nonRootUser(found inspection, db database, template, running *corev1.PodSpec) (_ *guardpod.User, obstacle string) {
	user, err := guardpod.ParseUser(found.first("user"))
	startsAsRoot, fsGroup, groups := user.UID == 0, guardpod.FSGroup(running), found["group"]
	if err == nil && startsAsRoot {
		if fsGroup == nil {
			return nil, "the container starts as root and the pod has no fsGroup, so only root could write to a standby's new volume"
		}
		user, err = guardpod.ParseUser(db.User)
		groups = []string{fmt.Sprint(*fsGroup), fmt.Sprint(user.GID)}
	}
	directories := db.layout.writtenDirectories()
	if err != nil || user.UID == 0 || len(found["directory"]) != len(directories) {
		return nil, "the container's user could not be determined"
	}
	for i, line := range found["directory"] {
		var owner, group, mode int64
		_, _ = fmt.Sscanf(line, "%d %d %o", &owner, &group, &mode) // Without the values, the directory counts as not writable.
		switch {
		case startsAsRoot && group != *fsGroup:
			return nil, fmt.Sprintf("the storage of %s ignores fsGroup, so only root could write to a standby's new volume", directories[i])
		case owner != user.UID && mode&0o002 == 0 && (mode&0o020 == 0 || !slices.Contains(groups, strconv.FormatInt(group, 10))):
			return nil, fmt.Sprintf("UID %d cannot write to %s", user.UID, directories[i])
		}
	}
	name := template.Containers[db.container].Name
	user.Assigned = !startsAsRoot && guardpod.RunAsUser(template, name) == nil && guardpod.RunAsUser(running, name) != nil
	return &user, ""
}
