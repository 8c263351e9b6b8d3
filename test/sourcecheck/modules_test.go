package sourcecheck

import (
	"os"
	"regexp"
	"testing"

	"golang.org/x/mod/semver"
)

func requirements(t *testing.T, file string) map[string]string {
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{}
	for _, line := range regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`).FindAllStringSubmatch(string(content), -1) {
		versions[line[1]] = line[2]
	}
	return versions
}

// One different version below client-go makes the first demo compile all Kubernetes API types a second time.
func TestCoreDNSSharesTheBuildCache(t *testing.T) {
	ours := requirements(t, "../../go.mod")
	for module, version := range requirements(t, "../multikind/coredns/go.mod") {
		if want, shared := ours[module]; shared && version != want {
			t.Errorf("test/multikind/coredns/go.mod has %s %s, and go.mod has %s", module, version, want)
		}
	}
}

// Helm needs newer versions of a few modules that Kubernetes' API types and client-go do not import.
func TestTheClientsShareTheBuildCache(t *testing.T) {
	ours := requirements(t, "../../go.mod")
	for module, version := range requirements(t, "../clients/go.mod") {
		if want, shared := ours[module]; shared && semver.Compare(version, want) < 0 {
			t.Errorf("test/clients/go.mod has %s %s, which is older than %s in go.mod", module, version, want)
		}
	}
}
