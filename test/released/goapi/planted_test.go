package goapi

import (
	"go/types"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// moduleOf loads a module that has one package for each entry of sources.
func moduleOf(t *testing.T, sources map[string]string) []*types.Package {
	t.Helper()
	root := t.TempDir()
	files := map[string]string{"go.mod": "module " + module + "\n\ngo 1.24\n"}
	for dir, source := range sources {
		files[filepath.Join(dir, "source.go")] = "package " + filepath.Base(dir) + "\n" + source
	}
	for name, text := range files {
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return load(t, root)
}

func TestPlantedBreaksAreFoundAndCompatibleChangesAreNot(t *testing.T) {
	was := moduleOf(t, map[string]string{
		"api": `type Driver interface{ Promote() }; type Key struct{ Name string }; type Config struct{ Port int }
			func Open(string) {}; func Close() {}; const Reason = "Lost"`,
		"gone":          `func F() {}`,
		"grown":         `type Options struct{ Port int }; func Dial(address string) {}`,
		"api/internal":  `func F() {}`,
		"test/fixtures": `func F() {}`,
	})
	now := moduleOf(t, map[string]string{
		"api": `type Driver interface{ Promote(); Verify() }; type Key struct{ Name string; Parts []string }; type Config struct{}
			func Open(string, int) {}; const Reason = "Gone"`,
		"grown": `type Options struct{ Port, Timeout int }; func Dial(renamed string) {}; func Listen() {}`,
	})
	var got []string
	for _, b := range breaks(decode(t, encode(t, was)), now) {
		got = append(got, b.Name)
	}
	want := []string{"api.Close", "api.Config.Port", "api.Driver.Verify", "api.Key", "api.Open", "api.Reason", "package " + module + "/gone"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the check finds other breaks (-want +got):\n%s", diff)
	}
}

func TestAMovedTypeIsComparedThroughItsAlias(t *testing.T) {
	was := moduleOf(t, map[string]string{"api": `
		type Intact struct{ Next *Intact }; func (Intact) Copy() []Intact { return nil }; func Open(Intact) {}; func Dial(Intact) {}
		type Damaged struct{ Name string; Port int }; func (*Damaged) Close() {}
		type Driver interface{ Promote() }; type Phase string; const Steady, Lost Phase = "Steady", "Lost"`,
	})
	now := moduleOf(t, map[string]string{
		"api": `import "` + module + `/api/internal"
			type (Intact = internal.Renamed; Damaged = internal.Damaged; Driver = internal.Driver; Phase = internal.Phase)
			func Open(Intact) {}; func Dial(Damaged) {}; const Steady, Lost Phase = "Steady", "Gone"`,
		"api/internal": `type Renamed struct{ Next *Renamed }; func (Renamed) Copy() []Renamed { return nil }
			type Damaged struct{ Port string }; type Driver interface{ Promote(); Verify() }; type Phase string`,
	})
	var got []string
	for _, b := range breaks(decode(t, encode(t, was)), now) {
		got = append(got, b.Name)
	}
	want := []string{"api.Damaged.Close", "api.Damaged.Name", "api.Damaged.Port", "api.Dial", "api.Driver.Verify", "api.Lost"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the check finds other breaks (-want +got):\n%s", diff)
	}
}

func TestAnInternalPackageMayMove(t *testing.T) {
	api := func(directory, closed string) map[string]string {
		return map[string]string{
			directory: `type Status struct{}; type Other struct{}`,
			"api":     `import "` + module + "/" + directory + `"; func Open(split.Status) {}; func Close(split.` + closed + `) {}`,
		}
	}
	was, now := moduleOf(t, api("internal/split", "Status")), moduleOf(t, api("internal/release/split", "Other"))
	if got := breaks(decode(t, encode(t, was)), now); len(got) != 1 || got[0].Name != "api.Close" {
		t.Errorf("the check finds %v, want only api.Close", got)
	}
}
