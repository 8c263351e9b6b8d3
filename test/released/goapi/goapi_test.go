// Package goapi checks that programs which import a released version of Tripod still compile.
// Each release records the export data of its importable packages, and golang.org/x/exp/apidiff
// compares that with today's packages. The check needs neither git history nor a network.
package goapi

import (
	"go/types"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"tripod.dev/tripod/test/released"
)

const (
	module = "tripod.dev/tripod"
	file   = "go-api.xz"
)

func TestReleasedGoAPI(t *testing.T) {
	today := load(t, "../../..")
	released.Sample(t, file, func(t *testing.T) []byte { return encode(t, today) }, func(t *testing.T, content []byte) {
		if err := released.Unexplained(path.Base(t.Name()), file, breaks(decode(t, content), today)); err != nil {
			t.Error(err)
		}
	})
}

// load returns the types of the packages that another module may import from the module in dir.
func load(t *testing.T, dir string) (importable []*types.Package) {
	t.Helper()
	config := &packages.Config{Context: t.Context(), Dir: dir, Mode: packages.NeedName | packages.NeedFiles}
	all, err := packages.Load(config, "./...")
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, p := range all {
		elements := strings.Split(strings.TrimPrefix(p.PkgPath, module+"/"), "/")
		if p.Name != "main" && len(p.GoFiles) > 0 && elements[0] != "test" && !slices.Contains(elements, "internal") {
			paths = append(paths, p.PkgPath)
		}
		// go test reuses a cached result unless the test itself has read something that changed.
		if _, err := os.ReadDir(p.Dir); err != nil {
			t.Fatal(err)
		}
	}
	config.Mode = packages.NeedName | packages.NeedTypes
	loaded, err := packages.Load(config, paths...)
	if err != nil || len(loaded) == 0 || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("the packages in %s cannot be loaded: %v", dir, err)
	}
	for _, p := range loaded {
		importable = append(importable, p.Types)
	}
	return importable
}

// breaks lists the incompatible changes, sorted by name. A name looks like "hub.Config.Name".
func breaks(was, now []*types.Package) (broken []released.Break) {
	report := apidiff.ModuleChanges(&apidiff.Module{Path: module, Packages: was}, &apidiff.Module{Path: module, Packages: now})
	moves := newMoves(was, now)
	broken = moves.breaks()
	for _, change := range report.Changes {
		name, problem, _ := strings.Cut(change.Message, ": ")
		if b := (released.Break{Name: strings.TrimPrefix(name, "./"), Problem: problem}); !change.Compatible && !moves.explains(b) {
			broken = append(broken, b)
		}
	}
	slices.SortFunc(broken, func(a, b released.Break) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(broken)
}
