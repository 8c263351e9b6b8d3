package traffic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// session is one client's way to the database. It is kept for as long as it works,
// across a fault too.
type session struct {
	ledger *Ledger
	// pooled sessions go through the pooler, which may give each transaction another
	// session of the database.
	pooled bool

	conn     connection
	endpoint string
}

// open says whether there is a session, after it has tried to open one.
func (s *session) open(ctx context.Context) bool {
	if s.conn != nil {
		return true
	}
	conn, endpoint, err := s.ledger.connect(ctx, s.pooled)
	if err != nil {
		return false
	}
	s.conn, s.endpoint = conn, endpoint
	return true
}

func (s *session) hangUp() {
	if s.conn == nil {
		return
	}
	// The other side may be a center without power: no polite goodbye.
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	s.conn.close(ctx)
	s.conn = nil
}

// connect resolves the name and opens one session. A login may take as long as a transfer: on a busy
// machine, clients that gave it up sooner would keep a new primary occupied with abandoned handshakes.
func (l *Ledger) connect(ctx context.Context, pooled bool) (connection, string, error) {
	ctx, cancel := context.WithTimeout(ctx, max(l.config.Attempt, l.config.Connect+l.resolver.Timeout*time.Duration(len(l.config.Resolvers))))
	defer cancel()
	if len(l.config.Copies) > 0 {
		return l.connectWritable(ctx)
	}
	port, mode := l.config.Port, pgx.QueryExecModeCacheStatement
	if pooled {
		// What a session prepares, the next transaction may not find.
		port, mode = l.config.PoolerPort, pgx.QueryExecModeExec
	}
	start := Monotonic()
	endpoint, err := l.endpoint(ctx, port)
	l.slow.observe("lookup of "+endpoint, start, err)
	if err != nil {
		return nil, "", err
	}
	start = Monotonic()
	conn, err := l.login(ctx, endpoint, mode)
	l.slow.observe("login at "+endpoint, start, err)
	return conn, endpoint, err
}

func (l *Ledger) login(ctx context.Context, endpoint string, mode pgx.QueryExecMode) (connection, error) {
	if l.config.MariaDB {
		conn, err := DialMariaDB(ctx, endpoint, l.config)
		return mariadb{conn}, err
	}
	conn, err := dial(ctx, endpoint, l.config.User, l.config.Password, l.config.Database, l.config.dialer(), mode)
	return postgres{conn}, err
}

func (l *Ledger) endpoint(ctx context.Context, port string) (string, error) {
	if l.config.Primary != nil {
		return l.config.Primary()
	}
	return l.resolver.endpoint(ctx, l.config.Host, port)
}

// connectWritable tries one copy, as libpq does with load_balance_hosts=random and
// target_session_attrs=read-write.
func (l *Ledger) connectWritable(ctx context.Context) (connection, string, error) {
	endpoint := l.config.Copies[rand.IntN(len(l.config.Copies))]
	conn, err := dial(ctx, endpoint, l.config.User, l.config.Password, l.config.Database, l.config.dialer(), pgx.QueryExecModeCacheStatement)
	if err != nil {
		return nil, "", err
	}
	if err := pgconn.ValidateConnectTargetSessionAttrsReadWrite(ctx, conn.PgConn()); err != nil {
		_ = conn.Close(ctx)
		return nil, "", fmt.Errorf("connect to %s: %w", endpoint, err)
	}
	return postgres{conn}, endpoint, nil
}

// Dial opens a session to one PostgreSQL at HOST:PORT over TLS. Statements are prepared
// when they are first used.
func Dial(ctx context.Context, endpoint, user, password, database string, timeout time.Duration) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return dial(ctx, endpoint, user, password, database, &net.Dialer{}, pgx.QueryExecModeCacheStatement)
}

// dial bounds the login by ctx.
func dial(ctx context.Context, endpoint, user, password, database string, dialer *net.Dialer, mode pgx.QueryExecMode) (*pgx.Conn, error) {
	host, port, err := net.SplitHostPort(endpoint)
	if err != nil {
		return nil, fmt.Errorf("split the endpoint %q: %w", endpoint, err)
	}
	quote := func(s string) string {
		return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(s) + "'"
	}
	settings, err := pgx.ParseConfig(fmt.Sprintf("host=%s port=%s user=%s password=%s dbname=%s sslmode=require application_name=ledger",
		quote(host), quote(port), quote(user), quote(password), quote(database)))
	if err != nil {
		return nil, fmt.Errorf("compose the connection to %s: %w", endpoint, err)
	}
	settings.DefaultQueryExecMode = mode
	settings.DialFunc = dialer.DialContext
	conn, err := pgx.ConnectConfig(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL at %s: %w", endpoint, err)
	}
	return conn, nil
}
