package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/drivers"
	"tripod.dev/tripod/internal/exit"
)

func TestDriverTestReportsToAVendor(t *testing.T) {
	script, err := filepath.Abs("../../../../failover/driver/hook/testdata/array.sh")
	if err != nil {
		t.Fatal(err)
	}
	try := func(folder string, more ...string) (string, error) {
		hooks := filepath.Join(folder, "hooks.yaml")
		if err := os.WriteFile(hooks, fmt.Appendf(nil, "hooks: {array: {namespaces: [test], command: [%s, %s]}}", script, folder), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		c := NewCommand("dev")
		c.SetOut(&out)
		c.SetArgs(append([]string{"driver", "test", "array", "--hooks", hooks, "--dataset", "test/one"}, more...))
		err := c.ExecuteContext(t.Context())
		return out.String(), err
	}
	good, liar := t.TempDir(), t.TempDir()
	out, err := try(good, "-o", "json")
	var report drivers.DriverReport
	if err != nil || json.Unmarshal([]byte(out), &report) != nil || len(report.Results) == 0 || strings.Count(out, `"passed"`) != len(report.Results) {
		t.Errorf("a good hook: %v\n%s", err, out)
	}
	if _, err := try(good); exit.Code(err) != exit.CodeFailed || !strings.Contains(err.Error(), "no conformance test was run") {
		t.Errorf("a copy that has had an epoch: %v", err)
	}
	blind := t.TempDir()
	if err := os.WriteFile(filepath.Join(blind, "observed"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := try(blind); exit.Code(err) != exit.CodeFailed || !strings.Contains(err.Error(), "Observe call returned no state") {
		t.Errorf("a hook that observes nothing: %v", err)
	}
	stale := t.TempDir()
	if err := os.WriteFile(filepath.Join(stale, "observed"), []byte(`{"state": "Stopped"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, _ := try(stale, "--patience", "2s"); !strings.Contains(out, `after the call, Observe returned role None, state "Stopped"`) {
		t.Errorf("a hook that observes no change:\n%s", out)
	}
	if err := os.WriteFile(filepath.Join(liar, "lies"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	out, err = try(liar)
	for _, want := range []string{"FAILED   Fence stops the primary", "Probe(epoch 2, revision 0) returned writable true",
		"Why it matters", "4 passed, 1 failed, 8 skipped."} {
		if exit.Code(err) != exit.CodeNotReady || !strings.Contains(out, want) {
			t.Errorf("a hook whose fence does nothing: %v, want %q in\n%s", err, want, out)
		}
	}
}
