package stored

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/released"
)

const (
	dataFile     = "hub-a.data.tar.xz"
	backupFile   = "hub-a.backup.xz"
	identityFile = "hub-a.objects.tsv"
)

// patience bounds each wait; the machine may be busy.
const patience = 3 * time.Minute

func TestReleasedHubStartsWithEverything(t *testing.T) {
	for name, folder := range releases(t, dataFile) {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, folder)
			log := filepath.Join(dir, "data", "apiserver", "audit", "audit.log")
			before := string(read(t, log))
			// A copy would look truncated as soon as the hub publishes its next checkpoint.
			if err := os.Symlink(log, filepath.Join(dir, "released.log")); err != nil {
				t.Fatal(err)
			}

			config := start(t, member(t, dir))
			wantEverything(t, config, folder, dir)
			if !strings.HasPrefix(string(read(t, log)), before) {
				t.Error("the hub has changed the audit records of the release")
			}
			run(t, program(t, "tripodctl"), "--kubeconfig", filepath.Join(dir, "data", "admin.kubeconfig"), "audit", "verify", log)
			released.Hold(t, "routes.tsv", routes(t, config))
			released.Hold(t, "exitcodes.tsv", exitCodes(t, dir))
			if name == "d24bb2a" {
				wantRulesToWarn(t, dir)
			}
		})
	}
}

// wantRulesToWarn: a hub from before the rules of access keeps its roles until a person says so.
func wantRulesToWarn(t *testing.T, dir string) {
	t.Helper()
	out, _ := try(t, program(t, "tripodctl"), "--kubeconfig", filepath.Join(dir, "data", "admin.kubeconfig"), "access", "review", "-o", "json")
	if !strings.Contains(out, `"enforced": false`) {
		t.Errorf("the rules of access are enforced unasked:\n%s", out)
	}
}

// unpack makes a member's folder of a release anew, and moves its configuration there as
// whoever moves a member does.
func unpack(t *testing.T, folder string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "tar", "-xJf", filepath.Join(folder, dataFile), "-C", dir)
	path := filepath.Join(dir, "hub.yaml")
	text := read(t, path)
	var was struct {
		DataDir string `json:"dataDir"`
	}
	if err := yaml.Unmarshal(text, &was); err != nil {
		t.Fatal(err)
	}
	write(t, path, strings.ReplaceAll(string(text), filepath.Dir(was.DataDir)+"/", dir+"/"))
	return dir
}

// start returns the administrator's client configuration when the hub serves Tripod's kinds.
func start(t *testing.T, m *hubprocess.Member) *rest.Config {
	t.Helper()
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	var config *rest.Config
	hubprocess.Eventually(t, patience, "the hub is ready", func(ctx context.Context) (err error) {
		if config, err = m.Ready(ctx); err != nil {
			return err
		}
		if log, _ := os.ReadFile(m.Log); !strings.Contains(string(log), "hub member is ready") {
			return fmt.Errorf("it does not say so")
		}
		return nil
	})
	return config
}

// wantEverything compares what the hub has with what was stored: each object that was
// applied with its content, and all with their identity.
func wantEverything(t *testing.T, config *rest.Config, folder, dir string) {
	t.Helper()
	now, err := identities(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	if output := os.Getenv(released.FolderVariable); output != "" {
		write(t, filepath.Join(output, identityFile), now.String())
	}
	if text, err := os.ReadFile(filepath.Join(folder, identityFile)); err == nil {
		was, err := released.Parse(string(text))
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range released.Compare(was, now) {
			t.Errorf("lost since the release: %s", b)
		}
	}
	api, err := client.New(config, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range manifests(t, string(read(t, filepath.Join(dir, "objects.yaml")))) {
		if err := wantObject(t.Context(), api, want); err != nil {
			t.Error(err)
		}
	}
}

func TestReleasedBackupIsRestored(t *testing.T) {
	for name, folder := range releases(t, backupFile) {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, folder)
			backup := filepath.Join(dir, "hub.backup")
			write(t, backup, run(t, "xz", "-dc", filepath.Join(folder, backupFile)))
			// Of the old member only its keys are left, as they were kept with the backup.
			for _, gone := range []string{"store", "apiserver", "admin.kubeconfig"} {
				if err := os.RemoveAll(filepath.Join(dir, "data", gone)); err != nil {
					t.Fatal(err)
				}
			}
			ctl, hub := program(t, "tripodctl"), program(t, "tripod-hub")
			run(t, ctl, "hub", "backup", "verify", backup)
			restore := []string{"restore", "--config", filepath.Join(dir, "hub.yaml"), "--backup", backup}
			statement := filepath.Join(dir, "statement.json")
			write(t, statement, run(t, hub, restore...))
			run(t, hub, append(restore, "--statement", statement)...)

			config := start(t, member(t, dir))
			admin := []string{"--kubeconfig", filepath.Join(dir, "data", "admin.kubeconfig")}
			if out, _ := try(t, ctl, append(admin, "hub", "restore", "diff")...); !strings.Contains(out, "is read-only") ||
				!strings.Contains(out, "(hub generation 2)") {
				t.Errorf("the restored hub is not sealed:\n%s", out)
			}
			run(t, ctl, append(admin, "hub", "restore", "approve", "--incarnation", "2")...)
			wantEverything(t, config, folder, dir)
		})
	}
}
