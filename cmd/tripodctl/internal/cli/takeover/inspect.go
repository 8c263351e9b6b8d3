package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

//go:embed inspect.sh
var inspectScript string

// minFreeKiB is the free space that the guard's files and one new WAL segment need, with a margin.
const minFreeKiB = 64 << 10

// inspection is the output of a script that ran in the database's container: the values by keyword.
// All paths in it have their symbolic links resolved.
type inspection map[string][]string

func parseInspection(output []byte) inspection {
	found := inspection{}
	for line := range strings.Lines(string(output)) {
		keyword, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if keyword == "mount" { // mountinfo escapes these characters, see proc(5)
			value = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(value)
		}
		found[keyword] = append(found[keyword], value)
	}
	return found
}

// inspect asks the running container where the files of the database in data really are.
func (t *examination) inspect(ctx context.Context, c *corev1.Container, data string) (inspection, error) {
	arguments := []string{data}
	for _, m := range c.VolumeMounts {
		arguments = append(arguments, m.MountPath)
	}
	output, err := t.script(ctx, t.Cluster, inspectScript, arguments...)
	if err != nil {
		return nil, fmt.Errorf("cannot inspect the database's container: %w", err)
	}
	found := parseInspection(output)
	if found.first("data") == "" || len(found["mount"]) == 0 || len(found["mountpath"]) != len(c.VolumeMounts) {
		return nil, fmt.Errorf("cannot tell which volume holds the data directory %s. The database container must be able to read /proc/self/mountinfo", data)
	}
	return found, nil
}

func (i inspection) first(keyword string) string {
	if len(i[keyword]) == 0 {
		return ""
	}
	return i[keyword][0]
}

func (i inspection) has(keyword, value string) bool { return slices.Contains(i[keyword], value) }

// mountPointOf returns the mount point of the file system that holds file.
func (i inspection) mountPointOf(file string) string {
	deepest := "/"
	for _, point := range i["mount"] {
		if within(point, file) && len(point) > len(deepest) {
			deepest = point
		}
	}
	return deepest
}

// checkDataDirectory reports what would stop the guard's first start, or a standby's base backup.
func (i inspection) checkDataDirectory(f *findings) {
	data := i.first("data")
	for _, point := range slices.Compact(slices.Sorted(slices.Values(i["mount"]))) {
		if point != data && within(data, point) {
			f.miss("%s is mounted inside the data directory, which Tripod has to rename. Mount it elsewhere", point)
		}
	}
	for _, link := range i["symlink"] {
		f.miss("%s is a symbolic link, which a base backup would skip: replace it with its target", path.Join(data, link))
	}
	for _, file := range []string{"backup_label", "recovery.signal"} {
		if i.has("file", file) {
			f.miss("the file %s would put PostgreSQL into recovery at its next start. Wait for the running backup to end, or remove the file if it is stale",
				path.Join(data, file))
		}
	}
	if file := i.first("unreadable"); file != "" {
		f.miss("the database's user may not read %s, so base backups would fail. Change the file's owner, or move it out of the data directory",
			path.Join(data, file))
	}
	if free, err := strconv.Atoi(i.first("free")); err == nil && free < minFreeKiB {
		f.miss("the volume of %s has only %d MiB of free space, and restarting the database under Tripod needs %d MiB. Expand the volume",
			data, free>>10, minFreeKiB>>10)
	}
}

func (i inspection) checkPostgreSQLBinary(f *findings) {
	if !i.has("program", "postgres") {
		f.miss("Tripod would be unable to start the database, because the binary postgres is not on the container's PATH. Add its directory to PATH")
	}
}
