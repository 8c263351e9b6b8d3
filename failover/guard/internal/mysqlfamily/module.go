package mysqlfamily

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/servermodule"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
)

// loadTimeout bounds the wait for the module's first report, which precedes the server's own initialization.
const loadTimeout = 30 * time.Second

// serverModule preloads the guard's module into the servers of a replica. A server that cannot load it runs without.
// The guard then only detects and undoes what the module would have prevented.
type serverModule struct {
	place  *Place
	flavor Flavor
	checks *Checks
	// usable is true once a trial has succeeded.
	usable atomic.Bool
}

// HasModule is true if the servers that start now load the guard's module.
func (p *Place) HasModule() bool { return p.module != nil && p.module.usable.Load() }

func (m *serverModule) path() string { return m.place.Volume.Path("tripod", "tripod_module.so") }

// prepare runs before each start. It does not repeat a successful trial, because the binaries do not change while the guard runs.
func (m *serverModule) prepare(ctx context.Context) {
	err := m.install()
	if err == nil && !m.usable.Load() {
		err = m.try(ctx)
	}
	if m.usable.Store(err == nil); err != nil {
		slog.Warn("the database runs without tripod-guard's module", "error", err)
	}
	m.checks.setModuleError(err)
}

func (m *serverModule) install() error {
	if m.place.DisableModule {
		return errors.New("tripod-guard has the flag --disable-mysql-module")
	}
	library, err := servermodule.Library()
	if err != nil {
		return err
	}
	if installed, _ := nofollow.ReadFile(m.path()); bytes.Equal(installed, library) {
		return m.place.Own(m.path()) // the database's user may have changed
	}
	return durable.WritePrepared(m.path(), library, 0o600, m.place.Own)
}

func (m *serverModule) try(ctx context.Context) error {
	output, err := m.place.Processes.Output(ctx, m.preload(m.place.Tool(m.flavor.ServerBinary(m.place.Programs), "--version")), "")
	if err != nil {
		return err
	}
	err = errors.New("the dynamic loader has ignored the module; the volume must not have the mount option noexec")
	servermodule.ReadReports(bytes.NewReader(output), io.Discard, func(event servermodule.Event, detail string) {
		if err = nil; event != servermodule.Loaded {
			err = fmt.Errorf("the module does not support this build of %s (%s)", m.place.Product, detail)
		}
	})
	return err
}

func (m *serverModule) preload(spec process.Spec) process.Spec {
	protected := m.flavor.Protected
	protected.Global = slices.Concat(protected.Global, []string{m.flavor.semisyncSwitch()})
	for _, setting := range m.flavor.Managed {
		protected.Global = append(protected.Global, setting.Name)
	}
	spec.Env = servermodule.Environment(spec.Env, m.path(), m.place.Product, protected)
	return spec
}

// startServer starts a server, with the module if that is usable.
func (p *Place) startServer(ctx context.Context, spec process.Spec) (*process.Process, error) {
	if !p.HasModule() {
		return p.Processes.Start(ctx, spec)
	}
	return p.module.start(ctx, spec)
}

// start fails unless the server reports the module, because the dynamic loader skips a library that it cannot open.
func (m *serverModule) start(ctx context.Context, spec process.Spec) (*process.Process, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	waiting, stopWaiting := context.WithTimeout(ctx, loadTimeout)
	defer stopWaiting()
	var loaded atomic.Bool
	go func(output io.Writer) { // until the server has exited
		defer stopWaiting()
		defer reader.Close()
		servermodule.ReadReports(reader, output, func(event servermodule.Event, detail string) {
			if m.handle(event, detail); event == servermodule.Loaded {
				loaded.Store(true)
				stopWaiting()
			}
		})
	}(spec.Files[1])
	spec.Files[1] = writer
	child, err := m.place.Processes.Start(ctx, m.preload(spec))
	writer.Close()
	if err != nil {
		return nil, err
	}
	if <-waiting.Done(); loaded.Load() {
		return child, nil
	}
	child.Signal(syscall.SIGKILL)
	if <-child.Done(); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	m.usable.Store(false)
	return nil, fmt.Errorf("%s has not loaded %s; see the pod's log for the cause", m.place.Product, m.path())
}

func (m *serverModule) handle(event servermodule.Event, detail string) {
	switch event {
	case servermodule.IgnoredSetting:
		m.checks.warnOfSettings(detail)
	case servermodule.RefusedReplica:
		m.checks.warn(mysqlserver.ForeignReplicasCheck, fmt.Sprintf("tripod-guard has refused a semi-synchronous replica with the account %q, because it could "+
			"acknowledge commits in place of the synchronous standby. Turn off semi-synchronous replication on that replica, and start it again", detail))
	case servermodule.Unsupported:
		m.checks.setModuleError(fmt.Errorf("the module cannot protect the setting %s", detail))
	}
}
