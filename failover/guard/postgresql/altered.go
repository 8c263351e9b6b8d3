package postgresql

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
)

// ALTER SYSTEM writes a file, which the log does not carry. So the primary's guard keeps that
// file's settings in a table, and every other guard does to its own file what has changed in the
// table since its last look. A setting that somebody has made on one standby stays there.

// alteredEvery is how often a standby looks at the table. A new primary looks at once.
const alteredEvery = 5 * time.Second

const (
	readShared = `SELECT to_regclass('tripod_guard.altered') IS NOT NULL AS there \gset
\if :there
SELECT encode(settings, 'hex') FROM tripod_guard.altered;
\endif
`
	writeShared = ownBegin + `CREATE TABLE IF NOT EXISTS tripod_guard.altered (settings bytea NOT NULL);
DELETE FROM tripod_guard.altered;
INSERT INTO tripod_guard.altered VALUES (decode('%x', 'hex'));
` + ownCommit
)

func (p *configFiles) alteredFile() string { return p.data("postgresql.auto.conf") }

// agreedFile has the table's settings as of the last look.
func (p *configFiles) agreedFile() string { return p.volume.Path("tripod", "altered.conf") }

func readSettings(path string) (map[string]string, error) {
	text, err := nofollow.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	settings, err := parameters.Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return settings, nil
}

func (p *configFiles) writeSettings(path string, settings map[string]string) error {
	return p.writeOwned(path, []byte(parameters.Format(settings)), 0o600)
}

// altered returns what ALTER SYSTEM has set, after it has taken out of the file what would do
// harm. The module refuses most of that; a database may have it from before, or run without the module.
func (p *configFiles) altered() (settings map[string]string, repaired bool, err error) {
	if settings, err = readSettings(p.alteredFile()); err != nil {
		return nil, false, err
	}
	maps.DeleteFunc(settings, func(name, value string) bool {
		harm := parameters.Harm(name, value)
		if harm != nil {
			repaired = true
			fmt.Fprintln(os.Stderr, "tripod-guard: reverted a setting made with ALTER SYSTEM:", harm)
		}
		return harm != nil
	})
	if repaired {
		err = p.writeSettings(p.alteredFile(), settings)
	}
	return settings, repaired, err
}

// sharing is an upkeep's memory of its looks at the table.
type sharing struct {
	looked    time.Time
	asPrimary bool
}

func (u *upkeep) shareAltered(ctx context.Context, primary bool) error {
	if !u.asPrimary && (primary || time.Since(u.looked) > alteredEvery) {
		u.looked = time.Now()
		if err := u.takeShared(ctx); err != nil {
			return fmt.Errorf("cannot apply the primary's ALTER SYSTEM settings: %w", err)
		}
		u.asPrimary = primary
	}
	own, repaired, err := u.altered()
	if repaired {
		u.database.Signal(syscall.SIGHUP)
	}
	if err != nil || !primary {
		return err
	}
	if agreed, err := readSettings(u.agreedFile()); err != nil || maps.Equal(own, agreed) {
		return err
	}
	if _, err := u.ask(ctx, fmt.Sprintf(writeShared, parameters.Format(own))); err != nil {
		return fmt.Errorf("cannot publish the ALTER SYSTEM settings to the standbys: %w", err)
	}
	return u.writeSettings(u.agreedFile(), own)
}

func (u *upkeep) takeShared(ctx context.Context) error {
	answer, err := u.ask(ctx, readShared)
	if err != nil {
		return err
	}
	text, err := hex.DecodeString(strings.TrimSpace(string(answer)))
	shared, err2 := parameters.Parse(string(text))
	agreed, err3 := readSettings(u.agreedFile())
	own, err4 := readSettings(u.alteredFile())
	if err := errors.Join(err, err2, err3, err4); err != nil || maps.Equal(shared, agreed) {
		return err
	}
	if err := u.writeSettings(u.alteredFile(), merge(own, agreed, shared)); err != nil {
		return err
	}
	u.database.Signal(syscall.SIGHUP)
	return u.writeSettings(u.agreedFile(), shared)
}

// merge does to own what has made shared of agreed.
func merge(own, agreed, shared map[string]string) map[string]string {
	for name := range agreed {
		if _, stays := shared[name]; !stays {
			delete(own, name)
		}
	}
	for name, value := range shared {
		if before, had := agreed[name]; (!had || before != value) && parameters.Harm(name, value) == nil {
			own[name] = value
		}
	}
	return own
}
