package tasks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
)

// machine is a hub member, with a shell in which the manual's paths lead to that member's files.
type machine struct {
	shell
	member *hubprocess.Member
}

func newMachine(t *testing.T, s shell, name, config string, bootstrap bool) machine {
	dir := t.TempDir()
	member := &hubprocess.Member{Config: s.path(name + ".yaml"), Data: dir + "/data", Log: dir + "/log", Program: dir + "/tripod-hub"}
	must(t, os.Symlink(filepath.Join(s.bin, "tripod-hub"), member.Program))
	s = s.with("/etc/tripod/hub.yaml", member.Config, "/var/lib/tripod", member.Data, "DATADIR", member.Data, "/usr/local/bin", dir)
	s.write(t, name+".yaml", strings.Replace(config, "name: hub-a\nbootstrap: true", fmt.Sprintf("name: %s\nbootstrap: %t", name, bootstrap), 1))
	t.Cleanup(func() {
		member.Stop()
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", name, member.Tail())
		}
	})
	return machine{s, member}
}

func (m machine) awaitReady(t *testing.T) {
	t.Helper()
	hubprocess.Eventually(t, timeout, "the member is ready", func(ctx context.Context) error {
		_, err := m.member.Ready(ctx)
		return err
	})
}

var systemctl = regexp.MustCompile(`(?: && )?systemctl (\w+) tripod-hub`)

// administer runs commands, and stands in for systemd for those that start or stop the member.
func (m machine) administer(t *testing.T, blocks ...string) (out string) {
	t.Helper()
	script := strings.Join(blocks, "")
	parts := systemctl.Split(script, -1)
	out = m.run(t, parts[0])
	for i, call := range systemctl.FindAllStringSubmatch(script, -1) {
		m.member.Stop()
		if call[1] == "stop" {
			out += m.run(t, parts[i+1])
			continue
		}
		must(t, m.member.Start())
		out += m.eventually(t, parts[i+1])
	}
	return out
}

// The steps depend on each other: the test forms a hub, operates it, loses its majority, and finally restores it from a backup.
func TestHubPages(t *testing.T) {
	s := newShell(t).using("admin.kubeconfig")
	s = s.with("/etc/tripod", s.dir)
	for n := 1; n <= 5; n++ {
		s = s.with("192.0.2."+strconv.Itoa(n), hubprocess.Loopback(10+n))
	}
	start, config := manual.Commands(t, "hub-configuration", "Start a hub"), manual.Manifests(t, "hub-configuration", "Start a hub")[0]
	s.run(t, start[0])
	a, b, c := newMachine(t, s, "hub-a", config, true), newMachine(t, s, "hub-b", config, false), newMachine(t, s, "hub-c", config, false)
	for _, m := range []machine{a, b, c} {
		must(t, m.member.Start())
	}
	c.awaitReady(t)
	c.run(t, "cp DATADIR/admin.kubeconfig .")
	contains(t, s.eventually(t, start[1:]...), "hub-a", "hub-b", "hub-c")
	s.eventually(t, manual.Commands(t, "hub-runbook", "Diagnose")...)
	s.eventually(t, manual.Commands(t, "hub-runbook", "The database is full")...)

	keys := manual.Commands(t, "hub-runbook", "Register the operators' signing keys")
	s.run(t, keys...)
	s.with("alice", "bob").run(t, keys[1:]...)
	s.run(t, manual.Commands(t, "upgrade", "List the steps for your fleet")...)
	s.run(t, manual.Commands(t, "upgrade", "Before you begin")...)
	c.run(t, "mkdir KEPT; cp -a DATADIR/pki KEPT")
	b.shell = b.with("NEW", filepath.Join(s.bin, "tripod-hub"))
	b.administer(t, manual.Commands(t, "upgrade", "Hub members")...)

	s.run(t, "kubectl create namespace after-the-backup")
	s.run(t, manual.Commands(t, "hub-runbook", "Change the membership")...)
	s.run(t, "tripodctl hub remove hub-d; tripodctl hub remove hub-e")

	a.member.Kill()
	b.member.Kill()
	contains(t, c.administer(t, manual.Commands(t, "hub-runbook", "Recover from one surviving member")...), "leader hub-c")
	s.eventually(t, "kubectl get namespace after-the-backup")

	c.member.Kill()
	restored := newMachine(t, s, "hub-c", regexp.MustCompile(`(?m)^(- \{name: hub-[ab]|preferredCenter).*\n`).ReplaceAllString(config, ""), true)
	restore := manual.Commands(t, "hub-runbook", "Restore from a backup")
	sign := manual.Commands(t, "hub-runbook", "Recover from one surviving member")[1]
	restored.administer(t, restore[0], sign, restore[1], restore[2])
	s.eventually(t, "kubectl create namespace after-the-backup")
}
