package lab

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"tripod.dev/tripod/test/multikind/fault"
)

// bareLab boots machines without Kubernetes, which takes about a second, and removes them
// when the test ends.
func bareLab(t *testing.T, config Config) *Lab {
	t.Helper()
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("a lab needs root, and is not booted with -short")
	}
	config.Name, config.BinDir, config.Nodes = fmt.Sprintf("test-%d", os.Getpid()), "../../../bin", NodesBare
	t.Cleanup(func() {
		if err := Down(context.WithoutCancel(t.Context()), "", config.Name, nil); err != nil {
			t.Error(err)
		}
	})
	l, err := Up(t.Context(), config, nil)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// inject injects a fault that is written as on the command line.
func inject(t *testing.T, l *Lab, line string) {
	t.Helper()
	f, err := fault.Parse(strings.Fields(line), false)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.Inject(t.Context(), f); err != nil {
		t.Fatal(err)
	}
}

// runUp repairs the lab as multikind up does.
func runUp(t *testing.T, l *Lab) {
	t.Helper()
	if _, err := Up(t.Context(), Config{Name: l.name, BinDir: l.state.BinDir}, nil); err != nil {
		t.Fatal(err)
	}
}

// shell runs a script on a node and returns its output.
func shell(t *testing.T, l *Lab, node, script string) (string, error) {
	t.Helper()
	command, err := l.Command(t.Context(), node, "env", "LC_ALL=C", "sh", "-ec", script)
	if err != nil {
		t.Fatal(err)
	}
	out, err := command.CombinedOutput()
	return string(out), err
}

func mustSucceed(t *testing.T, l *Lab, node, script string) {
	t.Helper()
	if out, err := shell(t, l, node, script); err != nil {
		t.Fatalf("%q failed on %s: %v: %s", script, node, err, out)
	}
}

func mustFail(t *testing.T, l *Lab, node, script, message string) {
	t.Helper()
	if out, err := shell(t, l, node, script); err == nil || !strings.Contains(out, message) {
		t.Fatalf("%q on %s returned %v: %s; want the error %q", script, node, err, out, message)
	}
}

func statusMustShow(t *testing.T, l *Lab, want string) {
	t.Helper()
	status, err := l.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(strings.Fields(status.String()), " "); !strings.Contains(got, want) {
		t.Errorf("the status lacks %q:\n%s", want, status)
	}
}
