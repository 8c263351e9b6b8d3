package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"tripod.dev/tripod/test/multikind/fault"
)

func needsRoot(t *testing.T) {
	t.Helper()
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("a lab needs root, and is not booted with -short")
	}
}

// bareLab boots machines without Kubernetes, which takes about a second, and removes them
// when the test ends.
func bareLab(t *testing.T, config Config) *Lab {
	t.Helper()
	needsRoot(t)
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

const (
	// answerTimeout is how long a test waits for an answer that must come.
	answerTimeout = time.Minute
	// silence is how long a test waits for an answer that must not come.
	silence = 300 * time.Millisecond
)

// roundTrip measures how long a TCP connection from one node to a closed port of another
// takes to be refused, which is one round trip. answered is false after the timeout.
func roundTrip(t *testing.T, l *Lab, from, to string, timeout time.Duration) (elapsed time.Duration, answered bool) {
	t.Helper()
	target, err := l.node(to)
	if err != nil {
		t.Fatal(err)
	}
	socket := socketOn(t, l, from)
	defer unix.Close(socket)
	limit := unix.NsecToTimeval(timeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &limit); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Connect(socket, &unix.SockaddrInet4{Addr: target.Address.As4(), Port: 9})
	}
	return time.Since(start), errors.Is(err, unix.ECONNREFUSED)
}

// socketOn opens a TCP socket in a node's network namespace.
func socketOn(t *testing.T, l *Lab, name string) (socket int) {
	t.Helper()
	node, err := l.node(name)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := l.findInit(node)
	if err != nil {
		t.Fatal(err)
	}
	namespace, err := netns.GetFromPid(pid)
	if err != nil {
		t.Fatal(err)
	}
	defer namespace.Close()
	host, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	runtime.LockOSThread()
	if err := netns.Set(namespace); err != nil {
		t.Fatal(err)
	}
	socket, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err := errors.Join(err, netns.Set(host)); err != nil {
		t.Fatal(err)
	}
	runtime.UnlockOSThread()
	return socket
}
