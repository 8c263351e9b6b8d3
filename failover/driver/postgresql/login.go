package postgresql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/dbtls"
)

// login is a user and the key of its password in the credentials Secret.
type login struct{ user, key string }

var (
	asMonitor = login{monitorUser, monitorPassword}
	asSender  = login{replicationUser, replicationKey}
)

// open connects with one password, which is never put into a URL.
func (l login) open(ctx context.Context, address, peerCA, password string) (*pgx.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("the database address %q is not HOST:PORT: %w", address, err)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("the database address %q is invalid: %w", address, err)
	}
	config, err := pgx.ParseConfig("sslmode=require")
	if err != nil {
		return nil, err
	}
	config.Host, config.Port = host, uint16(number)
	config.User, config.Password, config.Database = l.user, password, maintenance
	config.Fallbacks = nil
	// A server whose certificate is not verified never receives the password. SCRAM makes it prove that it knows the password.
	config.TLSConfig, config.RequireAuth = dbtls.Trust{CA: peerCA}.ClientConfig(address), "scram-sha-256"
	config.RuntimeParams = parameters.Session()
	config.RuntimeParams["application_name"] = "tripod-agent"
	if l == asSender {
		config.RuntimeParams["replication"] = "database"
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	return pgx.ConnectConfig(ctx, config)
}

// open connects with the Secret's password, or with an earlier one.
func (d *dialer) open(ctx context.Context, set driver.Dataset, address string, as login) (*pgx.Conn, error) {
	passwords, err := d.passwords.Read(ctx, d.secrets, set, as.key)
	if err != nil {
		return nil, err
	}
	for _, password := range passwords {
		if conn, err := as.open(ctx, address, guardclient.PeerCA(d.hosts, set, address), password); !wrongPassword(err) {
			return conn, err
		}
	}
	return nil, errors.New("the database " + catalog.RefusesPassword(set, as.key))
}

func wrongPassword(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "28P01"
}
