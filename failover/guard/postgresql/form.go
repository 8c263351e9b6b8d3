package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// formed marks a copy that Form made and nobody has started yet.
const formed = "tripod.formed"

// schema is made at formation and reaches every copy with the log. lineage says
// which cluster began each timeline: a returning primary reads there who left
// its history.
var schema = []string{
	"GRANT EXECUTE ON FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean) TO " + ReplicationUser,
	"GRANT EXECUTE ON FUNCTION pg_catalog.pg_stat_file(text, boolean) TO " + ReplicationUser,
	"GRANT EXECUTE ON FUNCTION pg_catalog.pg_read_binary_file(text) TO " + ReplicationUser,
	"GRANT EXECUTE ON FUNCTION pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean) TO " + ReplicationUser,
	"GRANT pg_monitor, pg_checkpoint TO " + MonitorUser,
	"CREATE SCHEMA tripod AUTHORIZATION " + MonitorUser,
	"CREATE TABLE tripod.probe (cluster text PRIMARY KEY, epoch bigint NOT NULL, at timestamptz NOT NULL)",
	"CREATE TABLE tripod.lineage (timeline bigint PRIMARY KEY, epoch bigint NOT NULL, cluster text NOT NULL, at timestamptz NOT NULL)",
	"ALTER TABLE tripod.probe OWNER TO " + MonitorUser,
	"ALTER TABLE tripod.lineage OWNER TO " + MonitorUser,
	actAsMonitor,
	allowSegmentSwitch,
}

// actAsMonitor lets the agent ask over a log sender's connection when clients hold every
// other one.
const actAsMonitor = "GRANT " + MonitorUser + " TO " + ReplicationUser

// allowSegmentSwitch lets the agent begin a new WAL segment before a switchover.
const allowSegmentSwitch = "GRANT EXECUTE ON FUNCTION pg_catalog.pg_switch_wal() TO " + MonitorUser

// amend gives a database what it lacks when an earlier guard formed it. Standbys may need
// that to come back, so it does not wait for them: only the SQL user may do that.
func (e *Engine) amend(ctx context.Context) error {
	_, err := e.ask(ctx, `BEGIN;
SELECT '`+actAsMonitor+`' WHERE NOT pg_has_role('`+ReplicationUser+`', '`+MonitorUser+`', 'MEMBER') \gexec
SELECT '`+allowSegmentSwitch+`' WHERE NOT has_function_privilege('`+MonitorUser+`', 'pg_catalog.pg_switch_wal()', 'EXECUTE') \gexec
SET LOCAL synchronous_commit = local;
SET LOCAL ROLE `+MonitorUser+`;
COMMIT;
`)
	return err
}

// ownSchema are the statements that make Tripod's roles and schema.
func (p *place) ownSchema() ([]string, error) {
	c, err := passwords{p}.read()
	return append([]string{
		"CREATE ROLE " + ReplicationUser + " LOGIN REPLICATION PASSWORD " + sqlquote.PostgresLiteral(c.replication),
		"CREATE ROLE " + MonitorUser + " LOGIN PASSWORD " + sqlquote.PostgresLiteral(c.monitor),
	}, schema...), err
}

// alone runs statements as one transaction in a stopped database, to which nobody can connect.
func (p *programs) alone(ctx context.Context, statements []string, where ...string) error {
	args := append([]string{"--single"}, where...)
	settings := parameters.Session()
	// The statements have passwords.
	maps.Copy(settings, map[string]string{"exit_on_error": "on", "log_statement": "none", "log_min_error_statement": "panic",
		"log_min_duration_statement": "-1", "log_min_duration_sample": "-1", "log_transaction_sample_rate": "0",
		"pgaudit.log": "none", "pg_stat_statements.track": "none"})
	for name, value := range settings {
		args = append(args, "-c", name+"="+value)
	}
	line := strings.ReplaceAll(strings.Join(statements, "; "), "\n", " ") // a line's end would end the transaction
	_, err := p.tool(ctx, line+"\n", "postgres", append(args, "postgres")...)
	return err
}

// firstStatements make the roles and the application's database; each is one transaction.
func (e *Copies) firstStatements() (roles, database []string, err error) {
	roles, err = e.ownSchema()
	user, err2 := e.secret("client-user")
	password, err3 := e.secret("client-password")
	name, err4 := e.secret("database")
	return append(roles, "CREATE ROLE "+sqlquote.PostgresIdentifier(user)+" LOGIN PASSWORD "+sqlquote.PostgresLiteral(password)),
		[]string{"CREATE DATABASE " + sqlquote.PostgresIdentifier(name) + " OWNER " + sqlquote.PostgresIdentifier(user)}, cmp.Or(err, err2, err3, err4)
}

// Form makes the first copy beside its place and moves it there when it is
// whole. With cfg.Adopt it makes none, and takes that database over.
func (e *Copies) Form(ctx context.Context, s *agentv1.DatabaseSettings) error {
	if e.cfg.Adopt != "" {
		return adopter(*e).adopt(ctx, s)
	}
	if done, err := e.alreadyFormed(); done || err != nil {
		return err
	}
	roles, database, err := e.firstStatements()
	i, missing := choose(e.installed, e.data())
	if err := cmp.Or(err, missing, parameters.CheckVersion(i.major, i.minor)); err != nil {
		return err
	}
	if err := e.writeConfiguration(s, false); err != nil {
		return err
	}
	fresh := e.volume.Path("data.form")
	if err := errors.Join(os.RemoveAll(fresh), e.ownFolder(fresh)); err != nil {
		return err
	}
	if _, err := e.tool(ctx, "", "initdb", "-D", fresh, "--username=postgres", "--encoding=UTF8", "--locale=C.UTF-8",
		"--data-checksums", "--auth-local=peer", "--auth-host=scram-sha-256", "--no-instructions"); err != nil {
		return fmt.Errorf("cannot initialize the database: %w", err)
	}
	for _, statements := range [][]string{roles, database} {
		if err := e.alone(ctx, statements, "-D", fresh); err != nil {
			return fmt.Errorf("cannot create the roles of the new database: %w", err)
		}
	}
	if err := e.writeOwned(fresh+"/"+formed, nil, 0o600); err != nil {
		return err
	}
	return durable.Rename(fresh, e.data())
}

// alreadyFormed finds a copy that was made just before a crash. Any other data
// on a volume without memory is somebody's: it is not touched.
func (e *Copies) alreadyFormed() (bool, error) {
	if _, err := os.Stat(e.data()); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("cannot check whether the volume already holds a database: %w", err)
	}
	_, marked := os.Stat(e.data(formed))
	_, started := os.Stat(e.data("postmaster.opts"))
	if marked == nil && started != nil {
		return true, nil
	}
	return false, fmt.Errorf("cannot initialize a database, because the directory %s contains one that tripod-guard has no record of. "+
		"Move that database away, or restore the file tripod/state.json on the volume", e.data())
}
