package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/internal/volume"
	"tripod.dev/tripod/test/multikind/machine"
	"tripod.dev/tripod/test/multikind/network"
)

//go:embed vmboot.sh
var vmBootScript string

// VM is a host outside the clusters, with systemd as its first process, sshd, Java and Tomcat. Like a node, it is a
// set of namespaces with its own disk. It has the user deploy.
type VM struct {
	Name, Address string

	lab  *Lab
	plan center.Plan
}

// VM returns the lab's nth host, counted from 1. It does not start it.
func (l *Lab) VM(n int) *VM {
	plan := l.plans[0].VM(n)
	return &VM{Name: plan.Name, Address: plan.Address.String(), lab: l, plan: plan}
}

// PowerOn boots the host with its disk as it is, and waits until sshd listens.
func (v *VM) PowerOn(ctx context.Context) error {
	l, builder := v.lab, v.lab.imageBuilder()
	unlock, err := lock(ctx, builder.Cache, "hosts", l.report)
	if err != nil {
		return err
	}
	root, err := builder.HostRoot(ctx)
	unlock()
	if err := errors.Join(err, os.MkdirAll(l.path(v.Name), 0o755), v.plan.Cgroup.Make()); err != nil {
		return err
	}
	if err := v.boot(ctx, root); err != nil {
		return fmt.Errorf("boot %s: %w", v.Name, err)
	}
	err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(v.Address, "22"))
		return err == nil && conn.Close() == nil, nil
	})
	if err != nil {
		log, _ := os.ReadFile(l.path(v.Name, "boot.log"))
		return fmt.Errorf("wait for sshd on %s: %w: %s", v.Name, err, log)
	}
	return nil
}

func (v *VM) boot(ctx context.Context, root string) error {
	l := v.lab
	disk, err := volume.Disk{Image: l.path(v.Name, "disk.img"), Node: v.Address, Toolbox: l.state.Toolbox}.Attach(ctx)
	if err != nil {
		return err
	}
	defer disk.Close()
	log, err := os.Create(l.path(v.Name, "boot.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	init := exec.Command("/bin/sh", "-c", vmBootScript, "vmboot.sh", v.Name, l.plans[0].Address.String())
	init.Dir, init.Env = "/", []string{"PATH=/usr/sbin:/usr/bin", "DISK_OPTIONS=" + machine.DiskOptions}
	init.Stdout, init.Stderr, init.ExtraFiles = log, log, []*os.File{disk}
	init.SysProcAttr = &syscall.SysProcAttr{
		Setsid: true, Chroot: root, Unshareflags: syscall.CLONE_NEWNS,
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC | syscall.CLONE_NEWNET,
	}
	gate, err := init.StdinPipe()
	if err != nil {
		return err
	}
	defer gate.Close()
	if err := init.Start(); err != nil {
		return err
	}
	go func() { _ = init.Wait() }() // PowerOff kills it.
	if err := errors.Join(v.plan.Cgroup.Add(init.Process.Pid), network.Connect(v.plan, l.machines(), init.Process.Pid)); err != nil {
		return err
	}
	_, err = fmt.Fprintln(gate)
	return err
}

// PowerOff cuts the host's power, and discards what it has not synced.
func (v *VM) PowerOff(ctx context.Context) error {
	_, _, err := v.lab.powerOff(ctx, v.plan)
	return err
}

// Remove powers the host off and erases its disk.
func (v *VM) Remove(ctx context.Context) error {
	return errors.Join(v.PowerOff(ctx), os.RemoveAll(v.lab.path(v.Name)))
}

// Run executes a shell script on the host as root, as its console would, and returns the output.
func (v *VM) Run(ctx context.Context, script string) (string, error) {
	pid, err := v.lab.findInit(v.plan)
	if err != nil || pid == 0 {
		return "", errors.Join(err, fmt.Errorf("%s has no power", v.Name))
	}
	out, err := v.lab.state.Toolbox.Command(ctx, "nsenter", "--target", strconv.Itoa(pid), "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd",
		"--", "/usr/bin/env", "-i", "PATH=/usr/sbin:/usr/bin", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("run a script on %s: %w: %s", v.Name, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// LoadHostProxy gives every node an image for the chart tripod-hosts.
func (l *Lab) LoadHostProxy(ctx context.Context, reference string, artifact []byte, checksum string) error {
	builder := l.imageBuilder()
	unlock, err := lock(ctx, builder.Cache, "host-proxy", l.report)
	if err != nil {
		return err
	}
	defer unlock()
	archive, err := builder.HostProxy(ctx, reference, artifact, checksum)
	if err != nil {
		return err
	}
	return l.loadEverywhere(ctx, archive)
}
