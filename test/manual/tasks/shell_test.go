// Package tasks runs the commands of the manual's task pages against real hub members, agents and API servers on loopback addresses.
// Scenario S49 runs the pages that need pods.
package tasks

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const timeout = 90 * time.Second

// shell runs examples in a temporary directory, with Tripod's binaries and kubectl on its PATH.
type shell struct {
	dir, bin      string
	env           []string
	substitutions []string
}

func newShell(t *testing.T) shell {
	if testing.Short() {
		t.Skip("starts hub members and API servers")
	}
	s := shell{dir: t.TempDir(), bin: filepath.Dir(kubeapi.Program(t))}
	must(t, os.Symlink(kubeapi.Program(t), s.path("kubectl")))
	s.env = []string{"HOME=" + s.dir, "PATH=" + s.dir + ":" + s.bin + ":" + os.Getenv("PATH")}
	return s
}

// with returns a shell that also replaces these pairs of a placeholder and its value. They take precedence over earlier pairs.
func (s shell) with(pairs ...string) shell {
	s.substitutions = slices.Concat(pairs, s.substitutions)
	return s
}

// using returns a shell whose KUBECONFIG is a file in its directory.
func (s shell) using(kubeconfig string) shell {
	s.env = append(slices.Clone(s.env), "KUBECONFIG="+s.path(kubeconfig))
	return s
}

func (s shell) path(name string) string { return filepath.Join(s.dir, name) }

func (s shell) write(t *testing.T, name, example string) {
	t.Helper()
	must(t, os.WriteFile(s.path(name), []byte(manual.Substitute(t, example, s.substitutions...)), 0o600))
}

func (s shell) command(ctx context.Context, t *testing.T, blocks ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", manual.Substitute(t, strings.Join(blocks, "\n"), s.substitutions...))
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.dir, s.env, time.Second
	// A timeout must also end the commands that the shell has started.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (s shell) try(t *testing.T, blocks ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	out, err := s.command(ctx, t, blocks...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w of:\n%s\n%s", err, strings.Join(blocks, "\n"), out)
	}
	return string(out), nil
}

// run fails the test unless every command exits with code 0. It returns their output.
func (s shell) run(t *testing.T, blocks ...string) string {
	t.Helper()
	return s.start(t, blocks...)()
}

// start runs commands in the background. The returned function waits for them, and returns their output.
func (s shell) start(t *testing.T, blocks ...string) (wait func() string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	var out strings.Builder
	cmd := s.command(ctx, t, blocks...)
	cmd.Stdout, cmd.Stderr = &out, &out
	must(t, cmd.Start())
	return func() string {
		t.Helper()
		if err := cmd.Wait(); err != nil {
			t.Fatalf("%v of:\n%s\n%s", err, strings.Join(blocks, "\n"), &out)
		}
		return out.String()
	}
}

// eventually repeats the commands until all of them succeed.
func (s shell) eventually(t *testing.T, blocks ...string) (out string) {
	t.Helper()
	hubprocess.Eventually(t, timeout, "the commands succeed", func(context.Context) (err error) {
		out, err = s.try(t, blocks...)
		return err
	})
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, output string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(output, want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}
