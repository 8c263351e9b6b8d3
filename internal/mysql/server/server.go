// Package server is what driver and guard both know of a running MariaDB: its accounts, the
// options that a dataset may set, and how it is asked.
package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha1"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/internal/mysql/gtid"
)

// Name is the driver's.
const Name = "mariadb"

// The accounts that the guard makes when it forms a dataset.
const (
	// MonitorUser is the agent's. It reads nobody's tables.
	MonitorUser = "tripod_monitor"
	// ReplicationUser receives the log without confirming it, and makes copies.
	ReplicationUser = "tripod_replication"
)

// StandbyPrefix before a cluster's name is the account of the one standby that confirms.
const StandbyPrefix = "tripod_standby_"

// Unclean says, as the facts of a Divergence, that the copy's database did not stop in order.
const Unclean = "unclean"

// CannotApply begins the facts of a Divergence when the copy's applier has failed on a transaction
// in its relay log. MariaDB's error follows it.
const CannotApply = "cannot apply: "

// Mark is a write that goes into the log. It returns when the awaited standby has it, and so
// everything before it.
const Mark = "REPLACE INTO tripod.mark VALUES (1, UUID())"

// SessionSettings are assignments that shield Tripod's sessions from the limits that an administrator sets for clients.
// MariaDB and MySQL each ignore the other's comment.
const SessionSettings = "sql_safe_updates = 0, sql_select_limit = 18446744073709551615, sql_big_selects = 1, group_concat_max_len = 1048576, " +
	"wait_timeout = 28800, lock_wait_timeout = 86400 /*M! , max_statement_time = 0, tx_read_only = 0 */ /*!80000 , max_execution_time = 0 */"

const dialTimeout = 2 * time.Second

// Login says how a server is reached.
type Login struct {
	// Address is HOST:PORT, for TLS; or, with Local, the path of the server's socket.
	Address        string
	Local          bool
	User, Password string
	// Trust says how the certificate of a server that is not Local is verified.
	Trust dbtls.Trust
	// Logged lets writes into the log. Others stay on this copy, and wait for no standby.
	Logged bool
	// Guard marks the sessions as the guard's own. Each holds the named lock GuardSessionLock followed by its ID.
	Guard bool
}

// GuardSessionLock distinguishes the guard's sessions from those of an administrator who uses the same account.
const GuardSessionLock = "tripod.guard."

// GuardVariable is the user variable by which the guard's module recognizes the guard's sessions.
const GuardVariable = "@tripod_guard"

// Unlogged is the part of a SET statement that keeps a session's writes out of the binlog, despite the guard's module.
const Unlogged = GuardVariable + " = 1, sql_log_bin = 0"

// Client asks one server. It connects when it needs to, and is safe for concurrent use.
type Client struct{ db *sql.DB }

// Open connects to nothing yet.
func Open(l Login) *Client { return open(l.config()) }

// Session returns one connection, as a transaction needs it. The caller closes it before the client.
func (c *Client) Session(ctx context.Context) (*sql.Conn, error) { return c.db.Conn(ctx) }

func (l Login) config() *mysql.Config {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "unix", l.Address, l.User, l.Password
	cfg.Timeout, cfg.InterpolateParams, cfg.Logger = dialTimeout, true, &mysql.NopLogger{}
	if !l.Local {
		cfg.Net, cfg.TLS = "tcp", l.Trust.ClientConfig(l.Address)
	}
	assignments := SessionSettings
	if !l.Logged {
		assignments += ", " + Unlogged
	}
	if l.Guard {
		assignments += ", " + GuardVariable + " = GET_LOCK(CONCAT('" + GuardSessionLock + "', CONNECTION_ID()), 0)"
	}
	cfg.Params = map[string]string{"autocommit": "1, " + assignments} // The driver would send several parameters in any order.
	return cfg
}

func open(cfg *mysql.Config) *Client {
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		panic(err) // only for a collation or a network that is not set here
	}
	return &Client{sql.OpenDB(connector)}
}

const accessDenied = 1045

// ErrorNumber is MariaDB's number for an error that the server has sent, and 0 for any other.
func ErrorNumber(err error) int {
	if refused, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return int(refused.Number)
	}
	return 0
}

// Connect logs in with the first of the passwords that the server accepts, and returns that password.
func Connect(ctx context.Context, l Login, passwords []string) (c *Client, password string, err error) {
	for _, l.Password = range passwords {
		c = Open(l)
		if err = c.db.PingContext(ctx); err == nil {
			return c, l.Password, nil
		}
		if c.Close(); !WrongPassword(err) {
			break
		}
	}
	return nil, "", cmp.Or(err, errors.New("no password is available for user "+l.User))
}

// WrongPassword is true if the server has refused a login's user or password.
func WrongPassword(err error) bool { return ErrorNumber(err) == accessDenied }

// RandomPassword returns a password with all the character classes that a password policy may require.
func RandomPassword() string { return rand.Text() + "aZ-9" }

// PasswordHash is what MariaDB stores of a password under mysql_native_password. A statement that
// has the hash shows no password in the process list.
func PasswordHash(password string) string {
	once := sha1.Sum([]byte(password))
	return fmt.Sprintf("*%X", sha1.Sum(once[:]))
}

// UserTables ends a query for the tables that are neither MariaDB's own nor views. Its columns
// table_schema, table_name and engine are read without opening a table.
const UserTables = ` FROM information_schema.TABLES WHERE table_type <> 'VIEW'
	AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`

// Close ends the connections.
func (c *Client) Close() { _ = c.db.Close() }

// Exec runs a statement; each ? in it takes an argument as a literal.
func (c *Client) Exec(ctx context.Context, statement string, args ...any) error {
	_, err := c.db.ExecContext(ctx, statement, args...)
	return err
}

// All runs statements up to the first error.
func (c *Client) All(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if err := c.Exec(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

// Row is a row by its columns' names. NULL is empty.
type Row map[string]string

// Int is 0 for what is no number.
func (r Row) Int(column string) int64 {
	n, _ := strconv.ParseInt(r[column], 10, 64)
	return n
}

// Rows returns the whole answer to a query.
func (c *Client) Rows(ctx context.Context, query string, args ...any) ([]Row, error) {
	rows, err := c.db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	var all []Row
	for err == nil && rows.Next() {
		values := make([]any, len(columns))
		for i := range values {
			values[i] = new(sql.NullString)
		}
		err = rows.Scan(values...)
		row := Row{}
		for i, name := range columns {
			row[name] = values[i].(*sql.NullString).String
		}
		all = append(all, row)
	}
	return all, errors.Join(err, rows.Err())
}

// Row returns the first row of the answer, or nil.
func (c *Client) Row(ctx context.Context, query string, args ...any) (Row, error) {
	rows, err := c.Rows(ctx, query, args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

// State is what a server says of itself.
type State struct {
	Writable bool
	// History is of the server's own log; a replica may have received more.
	History gtid.History
}

// State takes no lock that a waiting commit holds.
func (c *Client) State(ctx context.Context) (State, error) {
	row, err := c.Row(ctx, "SELECT @@read_only AS read_only, @@gtid_binlog_state AS history")
	if err != nil {
		return State{}, err
	}
	history, err := gtid.Parse(row["history"])
	return State{Writable: writable(row["read_only"]), History: history}, err
}

// Status returns the row of a status variable, with its Value. It never reads information_schema.GLOBAL_STATUS: that
// takes the lock which an account statement holds while it waits for the standby.
func (c *Client) Status(ctx context.Context, name string) (Row, error) {
	return c.Row(ctx, "SHOW GLOBAL STATUS LIKE ?", name)
}

// Writable is true if clients may write.
func (c *Client) Writable(ctx context.Context) (bool, error) {
	row, err := c.Row(ctx, "SELECT @@read_only AS read_only")
	return writable(row["read_only"]), err
}

// writable reads @@read_only, which is a number up to MariaDB 11 and a word from 12 on.
func writable(readOnly string) bool { return readOnly == "0" || readOnly == "OFF" }

// Replication is how a replica does; zero if it follows nobody.
type Replication struct {
	Receives, Applies bool
	// Received is the last whole transaction of the main domain in the relay log.
	Received gtid.ID
	// receivedPosition is a valid GTID position. It is text, because the released type is comparable.
	receivedPosition string
	// Confirms is true for the standby that the primary waits for. No other flushes its relay log.
	Confirms bool
	// Behind is in seconds, nil if not known.
	Behind *int64
	// LogGone: the source no longer has the log that comes next.
	LogGone bool
	// Denied: the source refuses the password that the replica was given.
	Denied bool
	// OutOfOrder: the applier has stopped at a transaction whose sequence number is used already.
	OutOfOrder bool
	Error      string
}

// ReceivedPosition has the last whole transaction of each domain in the relay log.
func (r Replication) ReceivedPosition() gtid.History {
	position, _ := gtid.Parse(r.receivedPosition)
	return position
}

// OnDisk is the history that the replica would hold after a loss of power.
func (r Replication) OnDisk(applied gtid.History) gtid.History {
	if r.Confirms {
		return applied.Union(r.ReceivedPosition()).With(r.Received)
	}
	return applied
}

// Replication reads SHOW SLAVE STATUS.
func (c *Client) Replication(ctx context.Context) (Replication, error) {
	const fatalErrorReadingBinlog, strictOutOfOrder = 1236, 1950
	row, err := c.Row(ctx, "SHOW SLAVE STATUS")
	if err != nil {
		return Replication{}, err
	}
	received, err := gtid.Parse(row["Gtid_IO_Pos"])
	r := Replication{Receives: row["Slave_IO_Running"] == "Yes", Applies: row["Slave_SQL_Running"] == "Yes",
		receivedPosition: row["Gtid_IO_Pos"], Received: received.In(received.MainDomain()).End(),
		Confirms: strings.HasPrefix(row["Master_User"], StandbyPrefix), LogGone: row.Int("Last_IO_Errno") == fatalErrorReadingBinlog, Error: row["Last_SQL_Error"]}
	r.Denied, r.OutOfOrder = row.Int("Last_IO_Errno") == accessDenied, row.Int("Last_SQL_Errno") == strictOutOfOrder
	if r.Error == "" {
		r.Error = row["Last_IO_Error"]
	}
	if row["Seconds_Behind_Master"] != "" {
		r.Behind = new(row.Int("Seconds_Behind_Master"))
	}
	return r, err
}
