package sourcecheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestGeneratorsMustLeaveTheTreeUnchanged(t *testing.T) {
	script, err := os.ReadFile("unchanged.sh")
	if err != nil {
		t.Fatal(err)
	}
	const setUp = `git init -q; mkdir -p test/sourcecheck; printf %s "$1" >test/sourcecheck/unchanged.sh; printf 'generator:\n\t%s\n' "$2" >Makefile
		echo /bin >.gitignore; echo old | tee clean edited deleted; git add .
		echo work >edited; echo work >untracked; rm deleted`
	for recipe, stale := range map[string]string{
		"echo old >clean; echo work >edited; touch bin": "",
		"echo new >clean":     "clean",
		"echo new >edited":    "edited",
		"echo old >edited":    "edited",
		"echo new >untracked": "untracked",
		"touch added":         "added",
		"rm clean":            "clean",
	} {
		directory := t.TempDir()
		run := func(arguments ...string) ([]byte, error) {
			command := exec.CommandContext(t.Context(), "bash", arguments...)
			// A Git hook's variables would lead to the real repository.
			command.Dir, command.Env = directory, []string{"PATH=" + os.Getenv("PATH")}
			return command.CombinedOutput()
		}
		if output, err := run("-ec", setUp, "bash", string(script), recipe); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		output, err := run(filepath.Join(directory, "test/sourcecheck/unchanged.sh"), "generator")
		if (err != nil) != (stale != "") || !strings.Contains(string(output), "\n"+stale) {
			t.Errorf("%s: got %v, want the stale file %q:\n%s", recipe, err, stale, output)
		}
	}
}
