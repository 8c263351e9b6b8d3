package servermodule_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/failover/guard/internal/servermodule"
)

func reportsIn(output string) (reports []string, other string) {
	var rest strings.Builder
	servermodule.ReadReports(strings.NewReader(output), &rest, func(event servermodule.Event, detail string) {
		reports = append(reports, string(event)+"="+detail)
	})
	return reports, rest.String()
}

func TestReportsAreSeparatedFromTheServersOutput(t *testing.T) {
	reports, other := reportsIn("tripod-module: loaded \nstatus\nhalf tripod-module: replica a b\xff\nend")
	if diff := cmp.Diff([]string{"loaded=", "replica=a b?"}, reports); diff != "" || other != "status\nhalf end" {
		t.Errorf("the server's output is %q, and the reports differ (-want +got):\n%s", other, diff)
	}
}

func TestTheLibrariesOfAnImageStayPreloaded(t *testing.T) {
	env := servermodule.Environment([]string{"LD_PRELOAD=/lib/jemalloc.so"}, "/module.so", "MySQL", servermodule.Settings{})
	if env[0] != "LD_PRELOAD=/lib/jemalloc.so /module.so" {
		t.Errorf("the environment is %q", env)
	}
}

// member-agent/effector tests the module in real servers.
func TestAnUnknownBinaryRunsAndIsReported(t *testing.T) {
	library, err := servermodule.Library()
	if err != nil || runtime.GOOS != "linux" {
		t.Skipf("`make module` builds the module on Linux: %v", err)
	}
	path := filepath.Join(t.TempDir(), "module.so")
	if err := os.WriteFile(path, library, 0o600); err != nil {
		t.Fatal(err)
	}
	shell := exec.Command("/bin/sh", "-c", "/bin/sh -c 'echo child'")
	shell.Env = servermodule.Environment(nil, path, "MariaDB", servermodule.Settings{Global: []string{"sync_binlog"}})
	output, err := shell.Output()
	reports, other := reportsIn(string(output))
	if err != nil || other != "child\n" || len(reports) != 1 || !strings.HasPrefix(reports[0], string(servermodule.Unsupported)) {
		t.Errorf("the shell ended with %v, and printed %q", err, output)
	}
}
