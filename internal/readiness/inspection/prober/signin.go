package prober

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// PasswordDirectory holds a file NAME/password for each sign-in of the pod's application.
const PasswordDirectory, PasswordFile = "/var/run/tripod/sign-ins", "password"

var errNoPassword = errors.New("the prober cannot read the password")

// Account is what the probe SignIn signs in with. The password stays in the cluster.
type Account struct {
	// Name is that of the sign-in.
	Name     string `json:"name"`
	User     string `json:"user"`
	Database string `json:"database"`
}

// signIn opens and closes a session. The scheme of the address is the Dataset's driver. Like a client with default
// settings, it uses TLS if the server offers it, and does not verify the certificate.
func (p *probe) signIn(ctx context.Context, address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	password, err := os.ReadFile(filepath.Join(p.passwords, filepath.Base(p.Account.Name), PasswordFile))
	if err != nil {
		return errNoPassword
	}
	switch u.Scheme {
	case "postgresql", "cloudnativepg":
		return p.signInToPostgreSQL(ctx, u.Host, string(password))
	case "mysql", "mariadb":
		return p.signInToMySQL(ctx, u.Host, string(password))
	}
	return fmt.Errorf("the prober cannot sign in to a Dataset with the driver %s", u.Scheme)
}

func (p *probe) signInToPostgreSQL(ctx context.Context, address, password string) error {
	config, err := pgconn.ParseConfig((&url.URL{Scheme: "postgresql", Host: address, RawQuery: "sslmode=prefer&application_name=tripod-prober"}).String())
	if err != nil {
		return err
	}
	config.User, config.Password, config.Database, config.DialFunc = p.Account.User, password, p.Account.Database, p.dial
	conn, err := pgconn.ConnectConfig(ctx, config)
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok {
		return rejection // The complete error repeats it for the attempt without TLS.
	} else if err != nil {
		return err
	}
	return conn.Close(ctx)
}

func (p *probe) signInToMySQL(ctx context.Context, address, password string) error {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.TLSConfig, config.Logger = "tcp", address, "preferred", &mysql.NopLogger{}
	config.User, config.Passwd, config.DBName = p.Account.User, password, p.Account.Database
	config.DialFunc = p.dial
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return err
	}
	conn, err := connector.Connect(ctx)
	if err != nil {
		return err
	}
	return conn.Close()
}

// isRejection is true for a database server's own error.
func isRejection(err error) bool {
	return errors.As(err, new(*pgconn.PgError)) || errors.As(err, new(*mysql.MySQLError))
}
