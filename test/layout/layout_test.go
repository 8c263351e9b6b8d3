// Package layout_test keeps the descriptions of the source tree true: docs/architecture.md, and the paths of the lint rules.
package layout_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var tree = os.DirFS("../..")

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func goFiles(t *testing.T) (files []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && regexp.MustCompile(`^([._].+|bin|node_modules|testdata)$`).MatchString(entry.Name()) {
			return fs.SkipDir
		}
		if strings.HasSuffix(name, ".go") {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// productDirectories returns the directories with Go code that the programs are built from.
func productDirectories(t *testing.T) (directories []string) {
	for _, file := range goFiles(t) {
		if !strings.HasPrefix(file, "test/") && !strings.HasPrefix(file, "deploy/") && !strings.HasSuffix(file, "_test.go") {
			directories = append(directories, path.Dir(file))
		}
	}
	slices.Sort(directories)
	return slices.Compact(directories)
}

// row is a row of a table of docs/architecture.md.
type row struct {
	// name is the first cell if that is no path.
	name        string
	directories []string
}

func (r row) covers(directory string) bool {
	return slices.ContainsFunc(r.directories, func(d string) bool { return strings.HasPrefix(directory+"/", d+"/") })
}

// table returns the table of a section. The column "CLI" names packages below the CLI's directory.
func table(t *testing.T, heading string) (rows []row) {
	_, section, _ := strings.Cut(read(t, "docs/architecture.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	lines := regexp.MustCompile(`(?m)^\|(.*)\|$`).FindAllStringSubmatch(section, -1)
	if len(lines) < 3 {
		t.Fatalf("docs/architecture.md has no table in the section %q", heading)
	}
	columns := strings.Split(lines[0][1], "|")
	for _, line := range lines[2:] {
		cells := strings.Split(line[1], "|")
		r := row{name: strings.TrimSpace(cells[0])}
		for i, cell := range cells {
			for _, span := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
				switch strings.TrimSpace(columns[i]) {
				case "CLI":
					r.directories = append(r.directories, "cmd/tripodctl/internal/cli/"+span[1])
				case "Contents":
				default:
					r.directories = append(r.directories, span[1])
				}
			}
		}
		rows = append(rows, r)
	}
	return rows
}

func TestTheTablesNameOnlyDirectoriesThatExist(t *testing.T) {
	for _, r := range slices.Concat(table(t, "Features"), table(t, "Shared directories")) {
		for _, directory := range r.directories {
			if info, err := fs.Stat(tree, directory); err != nil || !info.IsDir() {
				t.Errorf("docs/architecture.md names the directory %s, which does not exist", directory)
			}
		}
	}
}

// featureNames finds a feature's name in a path. Its second pattern lists the other names that the feature must not get again.
var featureNames = map[string][2]string{
	"Backups":   {"backup", ""},
	"Cells":     {"cell", "shard"},
	"Imports":   {"import", ""},
	"Isolation": {"isolation", "isolator"},
	"MySQL":     {"mysql", ""},
	"MariaDB":   {"mariadb", ""},
	"Regions":   {"region", ""},
	"Releases":  {"release", "podupdate|staged"},
	"Traffic":   {"traffic", "rout(e|ing)|switchboard|mcs"},
}

func TestAFeatureHasOneNameAndItsRowIsComplete(t *testing.T) {
	features := table(t, "Features")
	for feature, names := range featureNames {
		index := slices.IndexFunc(features, func(r row) bool { return r.name == feature })
		if index < 0 {
			t.Fatalf("docs/architecture.md has no row for the feature %s", feature)
		}
		startsElement := func(pattern string) *regexp.Regexp { return regexp.MustCompile(`(^|/)(` + pattern + `)`) }
		name, other := startsElement(names[0]), startsElement(names[1])
		for _, directory := range productDirectories(t) {
			inAnotherRow := slices.ContainsFunc(features, func(r row) bool {
				return r.covers(directory) && featureNames[r.name][0] != "" && r.name != feature
			})
			switch {
			case inAnotherRow:
			case name.MatchString(directory) && !features[index].covers(directory):
				t.Errorf("%s is missing from the row %s of docs/architecture.md", directory, feature)
			case names[1] != "" && other.MatchString(directory) && !name.MatchString(directory):
				t.Errorf("%s belongs to the feature %s, so move it below a directory named %s", directory, feature, names[0])
			}
		}
	}
}

func TestEveryInternalPackageIsOnTheMap(t *testing.T) {
	rows := slices.Concat(table(t, "Features"), table(t, "Shared directories"))
	for _, directory := range productDirectories(t) {
		if strings.HasPrefix(directory, "internal/") && !slices.ContainsFunc(rows, func(r row) bool { return r.covers(directory) }) {
			t.Errorf("%s is in no table of docs/architecture.md: move it below its feature, or add it", directory)
		}
	}
}

// expand returns the patterns for which a pattern with {a,b} stands.
func expand(pattern string) (patterns []string) {
	before, rest, found := strings.Cut(pattern, "{")
	if !found {
		return []string{pattern}
	}
	choices, after, _ := strings.Cut(rest, "}")
	for choice := range strings.SplitSeq(choices, ",") {
		patterns = append(patterns, expand(before+choice+after)...)
	}
	return patterns
}

// An import rule whose path matches nothing, for example after a move, stops applying without any message.
func TestEveryPathOfTheImportRulesMatchesAFile(t *testing.T) {
	var config struct {
		Linters struct {
			Settings struct {
				Depguard struct {
					Rules map[string]struct{ Files []string }
				}
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".golangci.yml")), &config); err != nil || len(config.Linters.Settings.Depguard.Rules) == 0 {
		t.Fatalf(".golangci.yml has no import rules: %v", err)
	}
	files, toRegexp := goFiles(t), strings.NewReplacer(`\*\*/`, "(.*/)?", `\*\*`, ".*", `\*`, "[^/]*")
	for name, rule := range config.Linters.Settings.Depguard.Rules {
		for _, pattern := range rule.Files {
			for _, glob := range expand(strings.TrimPrefix(strings.TrimPrefix(pattern, "!"), "${base-path}/")) {
				if glob != "$test" && !slices.ContainsFunc(files, regexp.MustCompile("^"+toRegexp.Replace(regexp.QuoteMeta(glob))+"$").MatchString) {
					t.Errorf("the path %s of the rule %s in .golangci.yml matches no file", glob, name)
				}
			}
		}
	}
}
