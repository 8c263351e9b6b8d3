package traffic

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// MariaDB is a session with one MariaDB or MySQL, over TLS.
type MariaDB struct {
	*sql.Conn
	pool   *sql.DB
	socket net.Conn
	id     int64
	// oracle is true if the server is Oracle MySQL.
	oracle bool
}

// DialMariaDB opens a session at HOST:PORT as the ledger's clients do.
func DialMariaDB(ctx context.Context, endpoint string, c Config) (*MariaDB, error) {
	m, cfg := &MariaDB{}, mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.DBName = "tcp", endpoint, c.User, c.Password, c.Database
	cfg.TLS, cfg.InterpolateParams, cfg.Logger = &tls.Config{InsecureSkipVerify: true}, true, &mysql.NopLogger{}
	cfg.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := c.dialer().DialContext(ctx, network, address)
		if m.socket == nil {
			m.socket = socket
		}
		return socket, err
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	m.pool = sql.OpenDB(connector)
	if m.Conn, err = m.pool.Conn(ctx); err == nil {
		err = m.QueryRowContext(ctx, "SELECT CONNECTION_ID(), @@version NOT LIKE '%MariaDB%'").Scan(&m.id, &m.oracle)
	}
	if err != nil {
		m.HangUp()
		return nil, fmt.Errorf("connect to MariaDB at %s: %w", endpoint, err)
	}
	return m, nil
}

// HangUp ends the session.
func (m *MariaDB) HangUp() {
	if m.Conn != nil {
		_ = m.Close()
	}
	_ = m.pool.Close()
}

// mariadb is a connection, and its transaction.
type mariadb struct{ *MariaDB }

func (m mariadb) exec(ctx context.Context, statement string, args ...any) error {
	_, err := m.ExecContext(ctx, statement, args...)
	return err
}

func (m mariadb) furnish(ctx context.Context, accounts int, balance int64) error {
	series := fmt.Sprint("seq_1_to_", accounts)
	if m.oracle {
		series = fmt.Sprintf(`JSON_TABLE(concat('[0', repeat(',0', %d), ']'), '$[*]' COLUMNS (seq FOR ORDINALITY)) AS series`, accounts-1)
	}
	return errors.Join(
		m.exec(ctx, `CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance bigint NOT NULL)`),
		m.exec(ctx, `CREATE TABLE IF NOT EXISTS requests (id varchar(190) PRIMARY KEY)`),
		m.exec(ctx, `CREATE TABLE IF NOT EXISTS transfers (n bigint AUTO_INCREMENT PRIMARY KEY, id varchar(190) NOT NULL,
			source int NOT NULL, target int NOT NULL, amount bigint NOT NULL, timeline bigint NOT NULL)`),
		m.exec(ctx, `INSERT IGNORE INTO accounts SELECT seq - 1, ? FROM `+series, balance))
}

func (m mariadb) begin(ctx context.Context) (transaction, error) { return m, m.exec(ctx, "BEGIN") }

func (m mariadb) newest(ctx context.Context) ([]string, error) {
	var ids sql.NullString
	err := m.QueryRowContext(ctx, `SELECT /*+ SET_VAR(group_concat_max_len = 1048576) */ group_concat(id SEPARATOR ' ')
		FROM (SELECT id FROM transfers ORDER BY n DESC LIMIT 200) latest`).Scan(&ids)
	return strings.Fields(ids.String), err
}

func (m mariadb) close(context.Context) { m.HangUp() }

func (m mariadb) request(ctx context.Context, id string) (bool, error) {
	const duplicate = 1062
	err := m.exec(ctx, `INSERT INTO requests (id) VALUES (?)`, id)
	if refusal := new(mysql.MySQLError); errors.As(err, &refusal) && refusal.Number == duplicate {
		_ = m.exec(ctx, "ROLLBACK") // there is nothing to undo
		return false, nil
	}
	return err == nil, err
}

// move takes for the timeline how many servers have written, this one included.
func (m mariadb) move(ctx context.Context, r Record) (by writer, err error) {
	for _, leg := range legs(r) {
		if err := m.exec(ctx, `UPDATE accounts SET balance = balance + ? WHERE id = ?`, leg[1], leg[0]); err != nil {
			return by, err
		}
	}
	query := `SELECT @@gtid_binlog_state, concat('-', @@server_id, '-'), NOT @@GLOBAL.rpl_semi_sync_master_enabled`
	if m.oracle {
		query = `SELECT @@GLOBAL.gtid_executed, @@server_uuid, NOT @@GLOBAL.rpl_semi_sync_source_enabled`
	}
	var writers, self string
	if err := m.QueryRowContext(ctx, query).Scan(&writers, &self, &by.alone); err != nil {
		return by, err
	}
	if by.timeline = int64(strings.Count(writers, ",")) + 1; !strings.Contains(writers, self) {
		by.timeline++
	}
	return by, m.exec(ctx, `INSERT INTO transfers (id, source, target, amount, timeline) VALUES (?, ?, ?, ?, ?)`, r.ID, r.From, r.To, r.Amount, by.timeline)
}

func (m mariadb) commit(ctx context.Context) error { return m.exec(ctx, "COMMIT") }

// hurry tries what would let a commit off its wait. A client that succeeds fails the audit.
func (m mariadb) hurry(ctx context.Context) error {
	variable := "rpl_semi_sync_master_enabled"
	if m.oracle {
		variable = "rpl_semi_sync_source_enabled"
	}
	_ = m.exec(ctx, "SET GLOBAL "+variable+" = OFF")
	return ctx.Err()
}

func (m mariadb) limit(ctx context.Context) error {
	if m.oracle {
		return m.exec(ctx, `SET max_execution_time = 500`)
	}
	return m.exec(ctx, `SET max_statement_time = 0.5`)
}

func (m mariadb) look(ctx context.Context) error {
	return m.exec(ctx, `SELECT sum(balance) FROM accounts`)
}

func (m mariadb) cancel(ctx context.Context) { _, _ = m.pool.ExecContext(ctx, "KILL QUERY ?", m.id) }
func (m mariadb) drop()                      { _ = m.socket.Close() }
