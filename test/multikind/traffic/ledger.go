package traffic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
)

// Config describes the business and where it finds its database.
type Config struct {
	// Host is the global service's name, Port its database port.
	Host string
	Port string
	// PoolerPort is that of the pooler beside the database; without one no client
	// goes through it.
	PoolerPort string
	// Resolvers are the hub members' DNS servers, HOST:PORT.
	Resolvers []string
	// Copies, if set, take the place of Host: clients try these HOST:PORT by chance, and
	// stay with one that accepts writes.
	Copies []string
	// Primary, if set, takes the place of Host and Port: it returns the HOST:PORT for a new session.
	Primary func() (string, error)
	// MariaDB says that the database is MariaDB or MySQL; it has no pooler and no Copies.
	MariaDB bool
	// NoCancel makes the clients that would send cancel requests patient.
	NoCancel bool
	// User, Password and Database are the clients'. TLS is required.
	User, Password, Database string
	// Accounts all start with Balance units.
	Accounts int
	Balance  int64
	// Clients make transfers in parallel, each on a session of its own.
	Clients int
	// Seed chooses what the clients are like, 0 by chance.
	Seed uint64
	// Pause between two transfers of one client.
	Pause time.Duration
	// Attempt bounds one transfer or login, as JDBC's socketTimeout does.
	Attempt time.Duration
	// Connect bounds one TCP handshake, and TCPTimeout is how long the server may leave packets
	// unacknowledged. They are libpq's connect_timeout and tcp_user_timeout.
	Connect, TCPTimeout time.Duration
	// Dir holds the journals; Run names them, so that several runs share a folder.
	Dir, Run string
}

// Defaults fills what is zero. The TCP timeouts are those that docs/services.md tells users to set.
func (c Config) Defaults() Config {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	if c.Accounts == 0 {
		c.Accounts = 100
	}
	if c.Balance == 0 {
		c.Balance = 1000
	}
	if c.Clients == 0 {
		c.Clients = 9
	}
	if c.Seed == 0 {
		c.Seed = 1 + rand.Uint64N(1_000_000)
	}
	set(&c.Pause, 20*time.Millisecond)
	set(&c.Attempt, 5*time.Second)
	set(&c.Connect, 2*time.Second)
	set(&c.TCPTimeout, 3*time.Second)
	return c
}

// Total is the constant sum of all balances.
func (c Config) Total() int64 { return int64(c.Accounts) * c.Balance }

// Ledger is the business: its tables and its clients.
type Ledger struct {
	config   Config
	roles    []role
	resolver *Resolver
	counters Counters
	slow     slowSteps
}

// New returns a ledger; nothing is contacted yet.
func New(config Config) *Ledger {
	config = config.Defaults()
	return &Ledger{
		config:   config,
		roles:    cast(config),
		resolver: &Resolver{Servers: config.Resolvers, Timeout: dnsTimeout},
	}
}

// Config returns the configuration with its defaults.
func (l *Ledger) Config() Config { return l.config }

// Counters returns live counts for a progress display.
func (l *Ledger) Counters() *Counters { return &l.counters }

// Open makes the tables and the accounts, once; a second call changes nothing.
func (l *Ledger) Open(ctx context.Context) error {
	conn, _, err := l.connect(ctx, false)
	if err != nil {
		return fmt.Errorf("open the ledger: %w", err)
	}
	defer conn.close(context.WithoutCancel(ctx))
	if err := conn.furnish(ctx, l.config.Accounts, l.config.Balance); err != nil {
		return fmt.Errorf("make the ledger's tables and accounts: %w", err)
	}
	return nil
}

// Run makes transfers until ctx is done. It returns an error only when a
// journal cannot be written: everything else is the business of the audit.
func (l *Ledger) Run(ctx context.Context) error {
	var group errgroup.Group
	for n := range l.config.Clients {
		group.Go(func() error {
			client, err := l.newClient(n)
			if err != nil {
				return err
			}
			return client.run(ctx)
		})
	}
	group.Go(func() error {
		reader, err := l.newReader()
		if err != nil {
			return err
		}
		return reader.run(ctx)
	})
	return group.Wait()
}
