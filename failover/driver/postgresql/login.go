package postgresql

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
)

// passwordsKept is how many values of one key of a Secret are tried. A new Secret reaches
// the agent before it reaches the database.
const passwordsKept = 3

// login is a user and the key of its password in the credentials Secret.
type login struct{ user, key string }

var (
	asMonitor = login{monitorUser, monitorPassword}
	asSender  = login{replicationUser, replicationKey}
)

// open connects with one password, which is never put into a URL.
func (l login) open(ctx context.Context, address, password string) (*pgx.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, fmt.Errorf("address %q, expected HOST:PORT: %w", address, err)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", address, err)
	}
	config, err := pgx.ParseConfig("sslmode=require")
	if err != nil {
		return nil, err
	}
	config.Host, config.Port = host, uint16(number)
	config.User, config.Password, config.Database = l.user, password, maintenance
	config.Fallbacks = nil
	// The database's certificate is its own: the channel is private, and
	// SCRAM proves to each side that the other knows the secret.
	config.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, ServerName: host}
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
	passwords, err := d.passwords(ctx, set, as.key)
	if err != nil {
		return nil, err
	}
	for _, password := range passwords {
		if conn, err := as.open(ctx, address, password); !wrongPassword(err) {
			return conn, err
		}
	}
	return nil, errors.New("the database " + refusesPassword(set, as))
}

// passwords are the values that this process has seen for a key, the present one first.
func (d *dialer) passwords(ctx context.Context, set driver.Dataset, key string) ([]string, error) {
	present, err := catalog.Password(ctx, d.secrets, set, key)
	if err != nil {
		return nil, err
	}
	d.seenMu.Lock()
	defer d.seenMu.Unlock()
	name := set.Key() + "/" + key
	earlier := slices.DeleteFunc(slices.Clone(d.seen[name]), func(p string) bool { return p == present })
	d.seen[name] = append([]string{present}, earlier[:min(len(earlier), passwordsKept-1)]...)
	return d.seen[name], nil
}

func wrongPassword(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "28P01"
}

func refusesPassword(set driver.Dataset, as login) string {
	return fmt.Sprintf("refuses the %s of Secret %s/%s in %s: give that Secret the same values in every cluster", as.key, set.Namespace, SecretName(set), set.Cluster)
}
