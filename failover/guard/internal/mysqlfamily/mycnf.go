package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
)

// secureTransport is set by Network, because a server without a certificate rejects it.
const secureTransport = "require_secure_transport"

// OptionArguments converts a dataset's options to server arguments. The other parameters override my.cnf.
func OptionArguments(options map[string]string, check func(name, value string) error) (args []string, _ error) {
	lines, _ := mycnf.Parse(options[mycnf.Parameter]) // check reports the error
	for _, o := range lines {
		if o.Name() != secureTransport && !slices.Contains(mycnf.Fixed, o.Name()) {
			args = append(args, "--"+string(o))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if err := check(name, options[name]); err != nil {
			return nil, fmt.Errorf("parameter %s: %w", name, err)
		}
		if name != mycnf.Parameter {
			args = append(args, "--"+name+"="+options[name])
		}
	}
	return args, nil
}

// namedArguments returns the options of a valid my.cnf that have one of the names.
func namedArguments(text string, names ...string) (args []string) {
	lines, _ := mycnf.Parse(text)
	for _, o := range lines {
		if slices.Contains(names, o.Name()) {
			args = append(args, "--"+string(o))
		}
	}
	return args
}

// The options in mycnf.Fixed are stored on the volume. A clone, a crash recovery and a release need
// them without the dataset's parameters, and an edit of my.cnf must not change them.
func fixedOptionsFile(volume string) string { return filepath.Join(volume, "tripod", "fixed-options") }

// FixedArguments returns the arguments that every server on this volume needs.
func (p *Place) FixedArguments() ([]string, error) { return FixedArgumentsOf(p.Volume.Path()) }

// FixedArgumentsOf is Place.FixedArguments for a volume that a guard may hold.
func FixedArgumentsOf(volume string) ([]string, error) {
	text, err := nofollow.ReadFile(fixedOptionsFile(volume))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), err
}

func (p *Place) saveFixedOptions(text string) error {
	if _, err := mycnf.Parse(text); err != nil {
		return err
	}
	return durable.WriteFile(fixedOptionsFile(p.Volume.Path()), []byte(strings.Join(namedArguments(text, mycnf.Fixed...), "\n")), 0o600)
}

func (p *Place) inheritFixedOptions(ctx context.Context, source *server.Client) error {
	row, err := source.Row(ctx, "SELECT @@"+strings.Join(mycnf.Fixed, ", @@"))
	if err != nil {
		return fmt.Errorf("cannot read the options of the database to clone: %w", err)
	}
	var lines []string
	for _, name := range mycnf.Fixed {
		lines = append(lines, name+"="+row["@@"+name])
	}
	return p.saveFixedOptions(strings.Join(lines, "\n"))
}
