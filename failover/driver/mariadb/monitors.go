package mariadb

import (
	"context"
	"sync"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/mariadb/server"
)

// monitors keep a client for each dataset's copy in this cluster.
type monitors struct {
	secrets catalog.Secrets

	mu   sync.Mutex
	open map[string]monitor
}

type monitor struct {
	address string
	client  *server.Client
}

// login reads the monitor's password.
func (m *monitors) login(ctx context.Context, set driver.Dataset, address string) (server.Login, error) {
	password, err := catalog.Password(ctx, m.secrets, set, "monitor-password")
	return server.Login{Address: address, User: server.MonitorUser, Password: password}, err
}

// ask lets use ask this cluster's copy. After an error the password is read anew.
func (m *monitors) ask(ctx context.Context, set driver.Dataset, address string, use func(*server.Client) error) error {
	m.mu.Lock()
	known, taken := m.open[set.Key()]
	delete(m.open, set.Key())
	m.mu.Unlock()
	if !taken || known.address != address {
		known.close()
		login, err := m.login(ctx, set, address)
		if err != nil {
			return err
		}
		known = monitor{address, server.Open(login)}
	}
	if err := use(known.client); err != nil {
		known.close()
		return err
	}
	m.keep(set.Key(), known)
	return nil
}

// keep replaces a dataset's monitor; the zero monitor drops it.
func (m *monitors) keep(key string, kept monitor) {
	m.mu.Lock()
	replaced := m.open[key]
	if m.open[key] = kept; kept.client == nil {
		delete(m.open, key)
	}
	m.mu.Unlock()
	replaced.close()
}

func (m monitor) close() {
	if m.client != nil {
		m.client.Close()
	}
}

// Close ends the driver's connections.
func (m *monitors) Close() {
	m.mu.Lock()
	open := m.open
	m.open = map[string]monitor{}
	m.mu.Unlock()
	for _, one := range open {
		one.close()
	}
}
