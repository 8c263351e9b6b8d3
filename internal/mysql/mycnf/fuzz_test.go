package mycnf

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func serverOptions(t testing.TB) []string {
	text, err := os.ReadFile("testdata/mariadb-options.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, names, _ := strings.Cut(string(text), "\n")
	return strings.Fields(names)
}

// resolve is the reference. It returns the option that MariaDB sets for a line, or "" if the server finds none.
// The server drops the text up to the first dot, and accepts a unique prefix of a name, also after a modifier.
func resolve(known []string, line Option) Option {
	name, _, _ := strings.Cut(strings.ReplaceAll(strings.ToLower(string(line)), "-", "_"), "=")
	for name = name[strings.Index(name, ".")+1:]; ; {
		if slices.Contains(known, name) {
			return Option(name)
		}
		if found := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, name) }); len(found) == 1 {
			return Option(found[0])
		}
		first, rest, _ := strings.Cut(name, "_")
		if name = rest; !slices.Contains([]string{"loose", "skip", "enable", "disable", "maximum", "autoset"}, first) {
			return ""
		}
	}
}

func checkAccepted(t *testing.T, known []string, o Option) {
	set := resolve(known, o)
	if set.Managed() || set.Unsupported() || slices.Contains(Fixed, set.Name()) && set.Name() != o.Name() {
		t.Fatalf("%q is accepted, but MariaDB reads it as %s", o, set)
	}
}

func FuzzAnAcceptedLineSetsNoProtectedOption(f *testing.F) {
	known := serverOptions(f)
	for _, seed := range []string{"# a\n\nsql_mode=\r\n loose-skip-innodb-doublewrite", "hot.key_buffer_size=1M", "a.sync-binlog=0", "init-fil=/x", "skip-gran"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		options, err := Parse(text)
		if err != nil {
			return
		}
		var lines []string
		for _, o := range options {
			if lines = append(lines, string(o)); strings.ContainsAny(string(o), "\x00\r\n") {
				t.Fatalf("%q is not one argument", o)
			}
			checkAccepted(t, known, o)
		}
		if again, err := Parse(strings.Join(lines, "\n")); err != nil || !slices.Equal(again, options) {
			t.Fatalf("%q was read back as %q (%v)", options, again, err)
		}
	})
}

func TestOnlyProtectedOptionsAreRefusedInAnyAbbreviation(t *testing.T) {
	known := serverOptions(t)
	for _, name := range known {
		o := Option(name + "=ibdata1:1G")
		if !o.Managed() && !o.Unsupported() && o.Check() != nil {
			t.Errorf("%s is refused: %v", name, o.Check())
		}
		if !o.Managed() && !o.Unsupported() && !slices.Contains(Fixed, name) {
			continue
		}
		for length := range len(name) {
			for _, prefix := range []string{"", "loose_", "a.", "a.loose_"} {
				if short := Option(prefix + name[:length+1]); short.Check() == nil {
					checkAccepted(t, known, short)
				}
			}
		}
	}
}
