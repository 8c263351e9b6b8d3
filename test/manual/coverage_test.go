package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// section names a heading of a page in docs. The empty heading stands for the whole page.
type section struct{ page, heading string }

// notRunVerbatim lists the sections whose commands no test takes from the page, each with the test that performs the same operation.
// cmd/tripodctl/internal/cli still checks their tripodctl commands against the command tree.
var notRunVerbatim = map[section]string{
	{"archiving", ""}:                                "S210",
	{"backups", "Retention"}:                         "Velero's own commands; S58 tests retention",
	{"backups", "Recover files after a mistake"}:     "S59",
	{"backups", "Fail over by restoring a backup"}:   "S59",
	{"etcd", ""}:                                     "etcd's own commands; S24 and make test-etcd-standby",
	{"cloudnativepg", ""}:                            "S146, S147 and S150",
	{"databases", "Read the saved data"}:             "TestRegionLossOnPostgreSQL in member-agent/effector",
	{"gateway-api", "With OpenSSL"}:                  "member-agent/internal/traffic/gatewayapi",
	{"gateway-api", "Install Traefik"}:               "S104, with local copies of the CRDs",
	{"hosts", ""}:                                    "S217, with an image from Debian's packages",
	{"import", ""}:                                   "S148",
	{"import-mysql", ""}:                             "S149",
	{"install", "Try it on one machine"}:             "test/install",
	{"install", "Get a release"}:                     "test/install",
	{"install", "Run the hub on machines"}:           "test/machines",
	{"install", "Upgrade an agent"}:                  "test/install",
	{"isolation", ""}:                                "S131 and test/access",
	{"performance", ""}:                              "the commands run the benchmarks",
	{"placement", "Place a Helm release"}:            "test/arrive",
	{"quick-start", "Start the lab"}:                 "every scenario starts the lab",
	{"release-orders", ""}:                           "S110, test/console and cmd/tripodctl/internal/cli/releases",
	{"required-approvals", ""}:                       "test/access",
	{"restore", "MySQL"}:                             "S211 runs the same steps with PostgreSQL",
	{"runs", "Attest that a cluster is powered off"}: "S16",
	{"runs", "When the target cannot take over"}:     "S20",
	{"scenarios", ""}:                                "the commands run the tests",
	{"terminal", "What is recorded"}:                 "S61",
	{"testing", ""}:                                  "test/qualify",
	{"upgrade", "Agents"}:                            "S47",
	{"verify", "When a replica differs"}:             "S79",
	{"volumes", "Use csi-addons"}:                    "S50 and S51",
	{"volumes", "Test a socket or csi-addons"}:       "the drivers' own tests",
}

// commandsCall matches a call of Commands, or of the scenarios' wrapper around it.
var commandsCall = regexp.MustCompile(`(?:manual\.Commands|\.follows)\([\w.]+, "([\w-]+)", "([^"]*)"`)

func sectionsRunByTests(t *testing.T) []section {
	return append(sectionsRunBelow(t, "test"), sectionsRunBelow(t, "cmd")...)
}

func sectionsRunBelow(t *testing.T, directory string) (sections []section) {
	tests := os.DirFS(root + "/" + directory)
	err := fs.WalkDir(tests, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(tests, path)
		for _, call := range commandsCall.FindAllStringSubmatch(string(source), -1) {
			sections = append(sections, section{call[1], call[2]})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sections
}

// uncoveredCommands returns the sh blocks outside the covered sections. On a page without any covered section, it also returns
// the other blocks that contain commands.
func uncoveredCommands(name, page string, covered []section) (uncovered []string) {
	for _, b := range codeBlocks(page) {
		fenced := "```\n" + b.text + "```"
		hasCommands := b.language == "sh" || len(Calls(fenced, "tripodctl"))+len(Calls(fenced, "kubectl")) > 0
		covers := func(s section) bool { return s.page == name && (b.language != "sh" || b.isIn(s.heading)) }
		if hasCommands && !slices.ContainsFunc(covered, covers) {
			uncovered = append(uncovered, b.text)
		}
	}
	return uncovered
}

func TestEveryCommandBlockIsRunByATest(t *testing.T) {
	covered := sectionsRunByTests(t)
	for s := range notRunVerbatim {
		if slices.Contains(covered, s) {
			t.Errorf("a test runs %v: remove it from notRunVerbatim", s)
		}
		covered = append(covered, s)
	}
	for _, s := range covered {
		Commands(t, s.page, s.heading) // This fails if the section was renamed.
	}
	for path, page := range Pages(t, root) {
		// The diagram of architecture.md begins with the names of the CLIs.
		if name := strings.TrimSuffix(filepath.Base(path), ".md"); filepath.Dir(path) == root+"/docs" && name != "architecture" {
			for _, commands := range uncoveredCommands(name, page, covered) {
				t.Errorf("%s: no test runs these commands. Run them with manual.Commands in test/manual/tasks or in a scenario:\n%s", path, commands)
			}
		}
	}
}

func TestCommandsWithoutATestAreFound(t *testing.T) {
	const page = "# Page\n## A\n### Step\n1. Run:\n\n   ```sh\n   # B\n   a\n   ```\n## B\n```sh\nb\n```\n```\ntripodctl apps\n```\n"
	for covered, want := range map[section][]string{
		{"page", ""}:  nil,
		{"page", "A"}: {"b\n"},
		{"page", "B"}: {"# B\na\n"},
		{"other", ""}: {"# B\na\n", "b\n", "tripodctl apps\n"},
	} {
		if got := uncoveredCommands("page", page, []section{covered}); !slices.Equal(got, want) {
			t.Errorf("with a test of %v, the uncovered commands are %q, want %q", covered, got, want)
		}
	}
}
