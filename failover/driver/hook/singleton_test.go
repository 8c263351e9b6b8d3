package hook

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestASystemdHookNeedsOneDatasetAndKnownHosts(t *testing.T) {
	const (
		key      = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
		complete = "hooks: {job: {namespaces: [pay], systemd: {dataset: job, unit: job.service, user: deploy, keyFile: /key, hosts: {" +
			"north: {address: one, hostKey: " + key + "}, south: {address: two, hostKey: " + key + "}}}}}"
	)
	for want, edit := range map[string][]string{
		"<nil>":               nil,
		"systemd.dataset":     {"[pay]", "['*']"},
		"systemd.unit":        {"job.service", "'job; reboot'"},
		"systemd.hosts.south": {"two, hostKey: " + key, "two"},
	} {
		path := filepath.Join(t.TempDir(), "hooks.yaml")
		if err := os.WriteFile(path, []byte(strings.NewReplacer(edit...).Replace(complete)), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
