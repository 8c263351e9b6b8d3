package postgresql

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/sqlquote"
)

// passwords brings the passwords of the credentials Secret into use. A primary alters its
// roles, and the log takes that to every copy. A replica keeps the password that works
// until its primary accepts the new one.
type passwords struct{ *place }

// credentials are the Secret's values as of one moment.
type credentials struct{ replication, monitor, clientUser, client string }

func (p passwords) read() (c credentials, err error) {
	values := map[string]*string{"replication-password": &c.replication, "monitor-password": &c.monitor}
	if exists(p.cfg.Secrets, "client-user") { // a database that was taken over keeps its own users
		values["client-user"], values["client-password"] = &c.clientUser, &c.client
	}
	for name, value := range values {
		if *value, err = p.secret(name); err != nil {
			return c, err
		}
	}
	return c, nil
}

// The table holds a digest of the password that the Secret had last for each role. So a
// role is altered once for each change of the Secret, whichever copy is the primary then.
// The commit waits for no standby, which may need the new password to come back.
const (
	ownBegin = `\set VERBOSITY terse
SET log_statement = none;
SET pgaudit.log = none;
SET pg_stat_statements.track = none;
SET log_min_duration_sample = -1;
SET log_transaction_sample_rate = 0;
SET log_min_duration_statement = -1;
SET log_min_error_statement = panic;
BEGIN;
CREATE SCHEMA IF NOT EXISTS tripod_guard;
`
	passwordsBegin = ownBegin + `CREATE TABLE IF NOT EXISTS tripod_guard.passwords (role text PRIMARY KEY, digest text NOT NULL);
`
	passwordOfRole = `SELECT format('ALTER ROLE %%I PASSWORD %%L', rolname, %[2]s) FROM pg_roles WHERE rolname = %[1]s AND NOT rolsuper
	AND coalesce((SELECT digest <> '%[3]x' FROM tripod_guard.passwords WHERE role = rolname), %[4]t) \gexec
DELETE FROM tripod_guard.passwords WHERE role = %[1]s AND digest <> '%[3]x';
INSERT INTO tripod_guard.passwords VALUES (%[1]s, '%[3]x') ON CONFLICT DO NOTHING;
`
	ownCommit = `SET LOCAL synchronous_commit = local;
SET LOCAL ROLE ` + MonitorUser + `;
COMMIT;
`
)

// statements alter the roles whose password has changed; salt is the database's identifier.
// Without a digest the client's role is left alone: a person may have altered it.
func (c credentials) statements(salt string) (string, error) {
	var text strings.Builder
	for role, password := range map[string]string{ReplicationUser: c.replication, MonitorUser: c.monitor, c.clientUser: c.client} {
		if role == "" {
			continue
		}
		digest, err := pbkdf2.Key(sha256.New, password, []byte(salt+role), 4096, sha256.Size)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&text, passwordOfRole, sqlquote.PostgresLiteral(role), sqlquote.PostgresLiteral(password), digest, role != c.clientUser)
	}
	return passwordsBegin + text.String() + ownCommit, nil
}

func passLine(password string) string {
	return "*:*:*:" + ReplicationUser + ":" + escapePass(password) + "\n"
}

func (p passwords) use(password string) error {
	return p.writeOwned(p.passfile(), []byte(passLine(password)), 0o600)
}

// follow puts the Secret's replication password into the passfile, if there is no passfile
// or the primary at address accepts the password.
func (p passwords) follow(ctx context.Context, address string) error {
	password, err := p.secret("replication-password")
	if err != nil {
		return err
	}
	switch inUse, err := nofollow.ReadFile(p.passfile()); {
	case errors.Is(err, os.ErrNotExist):
		return p.use(password)
	case err != nil || address == "" || string(inUse) == passLine(password):
		return err
	}
	conninfo, err := p.conninfo(address, "replication=database")
	if err != nil {
		return err
	}
	trial := p.toolSpec("psql", "-X", "-w", "-d", conninfo, "-c", "IDENTIFY_SYSTEM")
	trial.Env = append(trial.Env, "PGPASSWORD="+password)
	if _, refused := p.processes.Output(ctx, trial, ""); refused == nil {
		return p.use(password)
	}
	return nil
}
