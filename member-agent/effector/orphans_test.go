package effector_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const inNamespaceVariable = "TRIPOD_TEST_IN_PID_NAMESPACE"

// enterPIDNamespace executes the test binary again in a new PID namespace. When the tests end, even by a panic or
// a timeout that skips their cleanups, the kernel kills every guard and database that they have started.
// Without root, the tests cannot start a guard.
func enterPIDNamespace() error {
	if os.Geteuid() != 0 || os.Getenv(inNamespaceVariable) != "" {
		return os.Unsetenv(inNamespaceVariable)
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	// The shell stays PID 1, and reaps orphaned processes.
	args := []string{"unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", `"$@"; exit $?`, "sh"}
	return syscall.Exec(unshare, append(args, os.Args...), append(os.Environ(), inNamespaceVariable+"=1"))
}

func TestNoGuardOutlivesTestsThatPanic(t *testing.T) {
	const childVariable = "TRIPOD_TEST_PANIC"
	if os.Getenv(childVariable) != "" {
		f := newFleet(t, "north-1")
		f.commit(func() { f.primary, f.epoch = "north-1", 1 })
		f.comeBack("north-1")
		go panic(childVariable) // as after a timeout, no cleanup runs
		select {}
	}
	t.Parallel()
	dir := t.TempDir()
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childVariable+"=1", "TRIPOD_GUARD="+guardBinary, "TMPDIR="+dir)
	if out, _ := child.CombinedOutput(); !strings.Contains(string(out), childVariable) {
		t.Fatalf("the child did not start a guard:\n%s", out)
	}
	wait(t, 10*time.Second, "the child's guard has ended", func() bool {
		paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		return !slices.ContainsFunc(paths, func(path string) bool {
			command, _ := os.ReadFile(path)
			return bytes.Contains(command, []byte(dir))
		})
	})
}
