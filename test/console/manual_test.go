package console

import (
	"os/exec"
	"path/filepath"
	"testing"

	"tripod.dev/tripod/test/browser"
)

// TestTheManualInChromium runs hub/console/web/test/manual.test.ts.
func TestTheManualInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	offline := browser.Address(t, exec.CommandContext(t.Context(), filepath.Join(programs, "tripodctl"), "manual", "--no-browser", "--kubeconfig", "/absent"))
	browser.Play(t, "../..", "manual", map[string]string{"atMember": startHub(t).page() + "manual", "offline": offline, "pictures": *pictures}, nil)
}
