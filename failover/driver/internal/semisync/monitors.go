package semisync

import (
	"context"
	"errors"
	"sync"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/internal/mysql/server"
)

// monitors keep a client for each dataset's copy in this cluster.
type monitors struct {
	hosts     guardclient.Hosts
	secrets   catalog.Secrets
	passwords catalog.RecentPasswords

	mu   sync.Mutex
	open map[string]monitor
}

type monitor struct {
	address string
	client  *server.Client
}

// passwordKeys name the key of the credentials Secret for each of Tripod's accounts.
var passwordKeys = map[string]string{server.MonitorUser: "monitor-password", server.ReplicationUser: "replication-password"}

// connect logs in with the Secret's password, or with an earlier one. The caller closes the client.
func (m *monitors) connect(ctx context.Context, set driver.Dataset, login server.Login) (*server.Client, error) {
	passwords, err := m.passwords.Read(ctx, m.secrets, set, passwordKeys[login.User])
	if err != nil {
		return nil, err
	}
	login.Trust.CA = guardclient.PeerCA(m.hosts, set, login.Address)
	c, _, err := server.Connect(ctx, login, passwords)
	if server.WrongPassword(err) {
		err = errors.New("the database " + catalog.RefusesPassword(set, passwordKeys[login.User]))
	}
	return c, err
}

// ask lets use ask this cluster's copy. After an error the password is read anew.
func (m *monitors) ask(ctx context.Context, set driver.Dataset, address string, use func(*server.Client) error) error {
	m.mu.Lock()
	known, taken := m.open[set.Key()]
	delete(m.open, set.Key())
	m.mu.Unlock()
	if !taken || known.address != address {
		known.close()
		client, err := m.connect(ctx, set, server.Login{Address: address, User: server.MonitorUser})
		if err != nil {
			return err
		}
		known = monitor{address, client}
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
