package gatewayapi

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

// TestMain runs the tests in a network namespace in which all of 10.9.0.0/16 is local,
// because EndpointSlices cannot hold loopback addresses.
func TestMain(m *testing.M) {
	const isolated = "TRIPOD_TEST_ISOLATED"
	if os.Getenv(isolated) != "" {
		log.SetLogger(logr.Discard())
		os.Exit(m.Run())
	}
	command := exec.Command("sh", append([]string{"-c", `ip link set lo up && ip address add 10.9.0.1/16 dev lo && exec "$0" "$@"`}, os.Args...)...)
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), isolated+"=1"), os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if id := os.Geteuid(); id != 0 {
		command.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		command.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: id, Size: 1}}
		command.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	if err := command.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in a network namespace:", err)
		os.Exit(1)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, condition func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for range time.Tick(10 * time.Millisecond) {
		if err := condition(); err == nil || time.Now().After(deadline) {
			must(t, err)
			return
		}
	}
}

func equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}
