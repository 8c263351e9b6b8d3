// Package browser runs the console's tests in Chromium, for a Go test that has set a hub up. The
// tests themselves are in hub/console/web/test.
package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tripod.dev/tripod/test/toolbox/rootfs"
)

// asks begins a line by which a script asks the Go test for something.
const asks = "ask: "

// Play installs what is missing and runs hub/console/web/test/SCRIPT.test.ts below the project's
// root. The script reads setting as JSON. What it asks for is given to answer, in the test's goroutine.
func Play(t *testing.T, root, script string, setting any, answer func(request string) string) {
	t.Helper()
	// Node.js and Chromium are the host's, not the toolbox's.
	root, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := rootfs.OnHost(t.Context(), root, "make", "-s", "browser").CombinedOutput(); err != nil {
		t.Fatalf("make browser: %v\n%s", err, out)
	}
	text, err := json.Marshal(setting)
	if err != nil {
		t.Fatal(err)
	}
	node := rootfs.OnHost(t.Context(), filepath.Join(root, "hub", "console", "web"), "node", filepath.Join(".build", script+".test.js"))
	node.Stderr = os.Stderr
	node.Env = append(os.Environ(), "TRIPOD_BROWSER_SETTING="+string(text))
	answers, err := node.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	for said := start(t, node); said.Scan(); {
		if request, isAsked := strings.CutPrefix(said.Text(), asks); isAsked {
			fmt.Fprintln(answers, strings.ReplaceAll(answer(request), "\n", " "))
		} else {
			fmt.Println(said.Text())
		}
	}
	if err := node.Wait(); err != nil {
		t.Fatalf("%s.test.ts: %v", script, err)
	}
}

// Address starts `tripodctl console`, which ends with the test, and returns what it prints.
func Address(t *testing.T, tripodctl *exec.Cmd) string {
	t.Helper()
	var complaints strings.Builder
	tripodctl.Stderr = &complaints
	said := start(t, tripodctl)
	if !said.Scan() {
		t.Fatalf("tripodctl console: %v: %s", tripodctl.Wait(), &complaints)
	}
	return said.Text()
}

func start(t *testing.T, command *exec.Cmd) *bufio.Scanner {
	t.Helper()
	output, err := command.StdoutPipe()
	if err == nil {
		command.Cancel = func() error { return command.Process.Signal(os.Interrupt) } // node then closes its browsers
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() }) // the end of the test's context ends it
	return bufio.NewScanner(output)
}
