package postgresql

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
)

// usualFolders are where Debian, Red Hat, Bitnami, Alpine and a build from source keep the programs.
var usualFolders = []string{"/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/opt/bitnami/postgresql/bin",
	"/usr/libexec/postgresql*", "/usr/local/bin", "/usr/local/pgsql/bin"}

var versionLine = regexp.MustCompile(`\(PostgreSQL\) (\d+)(?:\.(\d+))?`)

// installation is a folder of PostgreSQL's programs.
type installation struct {
	folder       string
	major, minor int
}

// installed finds the installations of this machine: given first, then the newest. It reads only
// the output of its children, because a running supervisor may reap them.
func installed(given string) (found []installation) {
	folders := []string{given}
	for _, pattern := range usualFolders {
		matches, _ := filepath.Glob(pattern) // the patterns are well formed
		folders = append(folders, matches...)
	}
	for _, folder := range append(folders, filepath.SplitList(os.Getenv("PATH"))...) {
		if !filepath.IsAbs(folder) || slices.ContainsFunc(found, func(i installation) bool { return i.folder == folder }) {
			continue
		}
		out, _ := exec.Command(filepath.Join(folder, "postgres"), "--version").Output() // most folders have no such program
		if version := versionLine.FindStringSubmatch(string(out)); version != nil {
			i := installation{folder: folder}
			i.major, _ = strconv.Atoi(version[1])
			i.minor, _ = strconv.Atoi(version[2])
			found = append(found, i)
		}
	}
	others := found
	if len(found) > 0 && found[0].folder == given {
		others = found[1:]
	}
	slices.SortStableFunc(others, func(a, b installation) int { return cmp.Compare(b.major, a.major) })
	return found
}

// choose returns the installation for the database in a folder, or for a new one.
func choose(found []installation, data string) (installation, error) {
	if len(found) == 0 {
		return installation{},
			fmt.Errorf("PostgreSQL's binaries are neither on the PATH nor in %s: specify their directory with --programs", strings.Join(usualFolders, ", "))
	}
	text, err := nofollow.ReadFile(filepath.Join(data, "PG_VERSION"))
	if err != nil {
		return found[0], nil
	}
	major := strings.TrimSpace(string(text))
	for _, i := range found {
		if strconv.Itoa(i.major) == major {
			return i, nil
		}
	}
	return found[0], fmt.Errorf(
		"the data directory is from PostgreSQL %s, but the image has PostgreSQL %d: go back to an image of PostgreSQL %[1]s, "+
			"and see docs/databases.md for a major upgrade", major, found[0].major)
}

// program is the path of a program that fits the copy. A start says when none fits.
func (p *programs) program(name string) string {
	i, _ := choose(p.installed, p.data())
	if name == "pg_basebackup" && len(p.installed) > 0 { // it copies older servers, and no newer one
		i = slices.MaxFunc(p.installed, func(a, b installation) int { return cmp.Compare(a.major, b.major) })
	}
	return filepath.Join(cmp.Or(i.folder, p.cfg.Programs), name)
}

// environment hands the container's variables on, for an archive_command. Those that would
// redirect PostgreSQL's programs, or translate their words, stay behind.
func (p *programs) environment() []string {
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		has := func(prefix string) bool { return strings.HasPrefix(variable, prefix) }
		return slices.ContainsFunc([]string{"PG", "PSQL", "LC_", "LANG", "PATH=", "HOME="}, has) && !has("PGBACKREST_")
	})
	return append(inherited, "LC_ALL=C.UTF-8", "LANG=C.UTF-8", "HOME="+p.volume.Path("run"), "PGPASSFILE="+p.passfile(),
		"PATH="+filepath.Dir(p.program("postgres"))+":"+cmp.Or(os.Getenv("PATH"), "/usr/bin:/bin"))
}
