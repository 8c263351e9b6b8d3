package lab

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/cgroup"
	"tripod.dev/tripod/test/multikind/fault"
)

// The test runs again in a network namespace that stands for the host, so that the real host keeps its rules.
func TestDockersFirewallDoesNotCutTheCenters(t *testing.T) {
	const inNamespace = "TRIPOD_TEST_FIREWALL"
	if os.Getenv(inNamespace) == "" {
		needsRoot(t)
		again := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		again.Env, again.SysProcAttr = append(os.Environ(), inNamespace+"=1"), &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	l := bareLab(t, Config{})
	if out, err := l.state.Toolbox.Command(t.Context(), "iptables", "-P", "FORWARD", "DROP").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// The file exists if br_netfilter is loaded.
	if err := os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-iptables", []byte("1"), 0o644); err != nil {
		t.Skipf("without br_netfilter no bridged packet meets the firewall: %v", err)
	}
	if _, answered := roundTrip(t, l, "north-1", "south-1", 5*time.Second); !answered {
		t.Error("the host's FORWARD chain dropped a packet between two centers")
	}
}

func TestANodeCannotChangeTheHost(t *testing.T) {
	const setting = "/proc/sys/kernel/panic"
	l := bareLab(t, Config{Centers: []string{"north-1"}})
	mustSucceed(t, l, "north-1", "grep -q bookworm /etc/os-release")
	mustFail(t, l, "north-1", "touch /usr/bin/new", "Read-only")
	mustFail(t, l, "north-1", "touch /etc/new", "Read-only")
	// Writing a different value would change the host if this broke.
	mustSucceed(t, l, "north-1", "test $(stat -f -c %T "+setting+") = tmpfs")
}

func TestUpReplacesASwitchThatDied(t *testing.T) {
	l := bareLab(t, Config{})
	if err := l.plans[0].Switch.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	runUp(t, l)
	if _, answered := roundTrip(t, l, "north-1", "south-1", answerTimeout); !answered {
		t.Error("the centers do not reach each other")
	}
}

// The limit is read back from the kernel, because the time that a write takes depends on the machine.
func TestASlowDiskLimitsTheNodesWrites(t *testing.T) {
	l := bareLab(t, Config{Centers: []string{"north-1"}})
	if !cgroup.CanLimitPods() {
		if _, err := l.Inject(t.Context(), fault.Fault{Kind: fault.SlowDisk, Center: "north-1"}); err == nil || !strings.Contains(err.Error(), "I/O controller") {
			t.Errorf("without controllers the fault returned %v", err)
		}
		return
	}
	file := "/sys/fs/cgroup/blkio/" + string(l.plans[0].Cgroup) + "/system/blkio.throttle.write_iops_device"
	if cgroup.Unified() {
		file = "/sys/fs/cgroup/" + string(l.plans[0].Cgroup) + "/system/io.max"
	}
	inject(t, l, "slow-disk north-1")
	mustSucceed(t, l, "north-1", "grep -w "+strconv.Itoa(slowDiskWrites)+" "+file)
	inject(t, l, "heal")
	mustSucceed(t, l, "north-1", `test -z "$(cat `+file+`)"`)
}
