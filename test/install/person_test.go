// Package install tests the ways to install Tripod, by the commands that a person types.
// Tests of a release's files need `make test-release`; the others run in `make test`.
package install

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/hubprocess"
)

var (
	release   = flag.String("release", "", "`folder` that make release wrote")
	version   = flag.String("version", "", "version of that release")
	platforms = flag.String("platforms", "", "platforms of that release, separated by spaces")
)

// person has a shell in an empty folder outside the checkout, with kubectl and helm.
type person struct {
	t    *testing.T
	home string
	env  []string
}

func newPerson(t *testing.T) *person {
	t.Helper()
	p := &person{t: t, home: t.TempDir(), env: os.Environ()}
	source, tools := must(filepath.Abs("../..")), t.TempDir()
	p.export("SOURCE="+source, "RELEASE="+*release, "VERSION="+*version, "ARCH="+runtime.GOARCH, "MAKEFLAGS=", "TRIPOD_HUB=",
		"PREFIX="+p.home+"/prefix", "XDG_STATE_HOME="+p.home+"/state", "ADDRESS="+hubprocess.Loopback(1), "KUBECACHEDIR="+tools,
		"KUBECONFIG="+p.home+"/state/tripod-trial/data/admin.kubeconfig", "PATH="+p.home+"/prefix/bin:"+tools+":"+os.Getenv("PATH"))
	p.run(`cd ` + tools + `; ln -s "$SOURCE/bin/kubernode" kubectl; ln -s "$SOURCE/bin/helm" .`)
	t.Cleanup(func() { p.run(`"$SOURCE/deploy/release/install.sh" stop`) })
	return p
}

func withRelease(t *testing.T) *person {
	t.Helper()
	if *release == "" {
		t.Skip("needs a release: make test-release")
	}
	return newPerson(t)
}

func skipInSlice(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes minutes: make test-release")
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (p *person) export(variables ...string) { p.env = append(p.env, variables...) }

func (p *person) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.home, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// try returns the script's standard output, or an error with all its output.
func (p *person) try(script string) (string, error) {
	var complaints bytes.Buffer
	command := exec.Command("bash", "-euo", "pipefail", "-c", script)
	command.Dir, command.Env, command.Stderr = p.home, p.env, &complaints
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%w\n%s%s", err, out, &complaints)
	}
	return string(out), nil
}

// run demands that the script succeeds and prints each of wanted.
func (p *person) run(script string, wanted ...string) string {
	p.t.Helper()
	out, err := p.try(script)
	if err != nil {
		p.t.Fatalf("%s: %v", script, err)
	}
	for _, want := range wanted {
		if !strings.Contains(out, want) {
			p.t.Fatalf("%s does not print %q:\n%s", script, want, out)
		}
	}
	return out
}

func (p *person) silent(script string) {
	p.t.Helper()
	if out := p.run(script); out != "" {
		p.t.Errorf("%s prints:\n%s", script, out)
	}
}

func (p *person) refused(script, why string) {
	p.t.Helper()
	if _, err := p.try(script); err == nil || !strings.Contains(err.Error(), why) {
		p.t.Fatalf("%s: got %v, want a refusal with %q", script, err, why)
	}
}

func (p *person) eventually(script string) {
	p.t.Helper()
	hubprocess.Eventually(p.t, 3*time.Minute, script, func(context.Context) error {
		_, err := p.try(script)
		return err
	})
}
