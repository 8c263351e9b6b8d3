package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/rpc"
	"os"
	"os/signal"
	"path"

	"golang.org/x/sys/unix"
)

// File descriptors that Run inherits from the lab: the control socket, already
// listening, and a pipe on which the lab sends the Layout once the machine's
// cgroups and network are ready. A pipe that closes empty means the lab died.
// The disk's descriptor keeps its loop device attached until the disk is mounted.
const (
	controlFD = 3
	gateFD    = 4
	diskFD    = 5
)

// Run is PID 1 of a machine. It returns only with an error: a machine is not shut
// down, its power is cut (SIGKILL to this process).
func Run() error {
	if os.Getpid() != 1 {
		return fmt.Errorf("machine: must be PID 1 of a new process namespace, is %d; only the lab starts it", os.Getpid())
	}
	// A terminal's interrupt is for the lab, not for the center.
	signal.Ignore(unix.SIGINT, unix.SIGHUP, unix.SIGTERM)
	control, err := net.FileListener(os.NewFile(controlFD, "control"))
	if err != nil {
		return fmt.Errorf("open control socket: %w", err)
	}
	layout, err := waitGate(os.NewFile(gateFD, "gate"))
	if err != nil {
		return err
	}
	if err := mountAll(layout); err != nil {
		return err
	}
	if err := errors.Join(unix.Close(diskFD), prepareKernel(layout)); err != nil {
		return err
	}
	processes := newProcesses()
	server := rpc.NewServer()
	if err := server.RegisterName("Machine", processes); err != nil {
		return fmt.Errorf("register control: %w", err)
	}
	go processes.reap()
	for {
		conn, err := control.Accept()
		if err != nil {
			return fmt.Errorf("accept control connection: %w", err)
		}
		go server.ServeConn(conn)
	}
}

func waitGate(gate io.ReadCloser) (Layout, error) {
	defer gate.Close()
	var layout Layout
	if err := json.NewDecoder(gate).Decode(&layout); err != nil {
		return layout, fmt.Errorf("wait for the lab to connect the machine: %w", err)
	}
	return layout, nil
}

// mountAll gives the machine its own view of the file system. /var/lib comes last
// because the lab's own folders usually lie below it.
func mountAll(layout Layout) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make the mounts private: %w", err)
	}
	if err := layout.Toolbox.Mount(); err != nil {
		return err
	}
	err := mountEach([]mount{
		// The kubelet's mount propagation needs shared mounts; the peers are this namespace's alone.
		{"", "/", "", unix.MS_REC | unix.MS_SHARED, ""},
		{"proc", "/proc", "proc", 0, ""},
		{"tmpfs", "/run", "tmpfs", 0, "mode=755"},
		{layout.Programs, BinDir, "", unix.MS_BIND, ""},
		{layout.SAN, SANDir, "", unix.MS_BIND, ""},
		{layout.Log, "/var/log", "", unix.MS_BIND, ""},
		{layout.Lib, HostDir, "", unix.MS_BIND, ""},
		{layout.Disk, DiskDir, "ext4", 0, DiskOptions},
	})
	if err != nil {
		return err
	}
	return mountStateDirectories()
}

// mountStateDirectories puts /tmp and /var/lib on the disk. Some directories stay on the host: the cluster's configuration,
// which the lab writes, the images, which are hard links to its cache, and the files of the kubelet and of CNI.
// CNI does not sync its cache, and containerd cannot restart a pod whose cache file is empty.
func mountStateDirectories() error {
	for _, directory := range []string{DiskDir + "/tmp", DiskDir + "/lib", HostDir + "/kubernetes", HostDir + "/kubelet", HostDir + "/cni"} {
		if err := os.MkdirAll(directory, 0o755); err != nil {
			return fmt.Errorf("create state directory: %w", err)
		}
	}
	if err := unix.Chmod(DiskDir+"/tmp", 0o1777); err != nil {
		return fmt.Errorf("set the mode of /tmp: %w", err)
	}
	// A bind mount is not possible, because the lab creates this directory while the machine boots.
	if err := os.Symlink(HostDir+"/containerd", DiskDir+"/lib/containerd"); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("link to the images: %w", err)
	}
	return mountEach([]mount{
		{DiskDir + "/tmp", "/tmp", "", unix.MS_BIND, ""},
		{DiskDir + "/lib", "/var/lib", "", unix.MS_BIND, ""},
		// In new peer groups, the mounts below these directories do not appear below DiskDir or HostDir too.
		{"", "/var/lib", "", unix.MS_PRIVATE, ""},
		{HostDir + "/kubernetes", "/var/lib/kubernetes", "", unix.MS_BIND, ""},
		{HostDir + "/kubelet", "/var/lib/kubelet", "", unix.MS_BIND, ""},
		{HostDir + "/cni", "/var/lib/cni", "", unix.MS_BIND, ""},
		{"", "/var/lib", "", unix.MS_REC | unix.MS_PRIVATE, ""},
		{"", "/var/lib", "", unix.MS_REC | unix.MS_SHARED, ""},
	})
}

// mount has the arguments of mount(2).
type mount struct {
	source, target, kind string
	flags                uintptr
	data                 string
}

func mountEach(mounts []mount) error {
	for _, m := range mounts {
		if err := os.MkdirAll(m.target, 0o755); err != nil {
			return fmt.Errorf("make mount point %s: %w", m.target, err)
		}
		if err := unix.Mount(m.source, m.target, m.kind, m.flags, m.data); err != nil {
			return fmt.Errorf("mount %q on %s: %w", m.source, m.target, err)
		}
	}
	return nil
}

func prepareKernel(layout Layout) error {
	if err := unix.Sethostname([]byte(layout.Hostname)); err != nil {
		return fmt.Errorf("set host name: %w", err)
	}
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
		return fmt.Errorf("allow forwarding: %w", err)
	}
	for _, folder := range []string{"/run/netns", "/run/lock"} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return fmt.Errorf("make %s: %w", folder, err)
		}
	}
	return shieldHostSettings()
}

// hostSettings are the sysctls that a kubelet sets for the whole kernel.
var hostSettings = []string{
	"vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops", "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes",
}

// shieldHostSettings covers each of them with a copy, so that the kubelet changes only that.
func shieldHostSettings() error {
	for _, name := range hostSettings {
		setting, substitute := "/proc/sys/"+name, "/run/tripod/"+path.Base(name)
		value, err := os.ReadFile(setting)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := errors.Join(err, os.WriteFile(substitute, value, 0o644)); err != nil {
			return fmt.Errorf("copy %s: %w", setting, err)
		}
		if err := unix.Mount(substitute, setting, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("cover %s: %w", setting, err)
		}
	}
	return nil
}
