package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
)

// Setting is a global variable, and its value as a SQL literal.
type Setting struct{ Name, Value string }

func (s Setting) statement() string { return "SET GLOBAL " + s.Name + " = " + s.Value }

// ManagedSettings restores the settings that durability depends on, after an administrator has changed them.
// That is possible only without the guard's module, or in a session that poses as the guard.
type ManagedSettings struct {
	db *server.Client
	// fixed settings never change, and dynamic ones depend on the server's role.
	fixed []Setting
	// mu is held while a dynamic setting changes, so that a restore cannot undo the guard's own change.
	mu      sync.Mutex
	dynamic map[string]Setting
	// asynchronous is true once the guard has kept the replica from acknowledging, until it lets it do so.
	asynchronous atomic.Bool
}

// Set changes a setting. If keep is true, the guard restores this value from now on.
func (m *ManagedSettings) Set(ctx context.Context, s Setting, keep bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.dynamic, s.Name)
	err := m.db.Exec(context.WithoutCancel(ctx), s.statement()) // a canceled statement could still take effect
	if err == nil && keep {
		m.dynamic[s.Name] = s
	}
	return err
}

// SetAcknowledging sets a replica's semi-synchronous switch. A replica that must not acknowledge is kept from doing so.
func (m *ManagedSettings) SetAcknowledging(ctx context.Context, name string, on bool) error {
	m.asynchronous.Store(!on)
	return m.Set(ctx, boolSetting(name, on), !on)
}

func (m *ManagedSettings) keeps(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, kept := m.dynamic[name]
	return kept
}

func boolSetting(name string, on bool) Setting {
	if on {
		return Setting{name, "1"}
	}
	return Setting{name, "0"}
}

// restore returns the names of the settings that had other values.
func (m *ManagedSettings) restore(ctx context.Context) ([]string, error) {
	m.mu.Lock()
	dynamic, dynamicErr := restoreAll(ctx, m.db, slices.Collect(maps.Values(m.dynamic)))
	m.mu.Unlock()
	fixed, fixedErr := restoreAll(ctx, m.db, m.fixed)
	return slices.Concat(dynamic, fixed), errors.Join(dynamicErr, fixedErr)
}

func restoreAll(ctx context.Context, db *server.Client, settings []Setting) (changed []string, err error) {
	if len(settings) == 0 {
		return nil, nil
	}
	var columns []string
	for _, s := range settings {
		columns = append(columns, fmt.Sprintf("@@GLOBAL.%s <> %s AS %[1]s", s.Name, s.Value))
	}
	// A change of binlog_checksum rotates the binlog, which a waiting commit blocks.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	differs, err := db.Row(ctx, "SELECT "+strings.Join(columns, ", "))
	for _, s := range settings {
		if differs.Int(s.Name) == 1 {
			changed, err = append(changed, s.Name), errors.Join(err, db.Exec(ctx, s.statement()))
		}
	}
	return changed, err
}

// SetSemisync makes a primary's commits wait for an acknowledgement, or stops that.
func (in *Instance) SetSemisync(ctx context.Context, on bool) error {
	return in.Settings.Set(ctx, boolSetting(in.lifecycle.flavor.semisyncSwitch(), on), on)
}

// KeepsSemisync is true once SetSemisync has made commits wait.
func (in *Instance) KeepsSemisync() bool {
	return in.Settings.keeps(in.lifecycle.flavor.semisyncSwitch())
}

func (in *Instance) restoreSettings(ctx context.Context) {
	KeepUp(ctx, time.Second, "restore the managed settings", func() error {
		changed, err := in.Settings.restore(ctx)
		if len(changed) == 0 {
			return err
		}
		slog.Warn("restoring settings that were changed at run time", "settings", changed)
		if slices.Contains(changed, in.lifecycle.flavor.semisyncSwitch()) {
			in.lifecycle.Early.Suspect("an administrator switched semi-synchronous replication off")
		}
		in.lifecycle.Checks.warnOfSettings(changed...)
		return err
	})
}
