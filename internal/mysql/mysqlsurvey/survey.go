package mysqlsurvey

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
)

// Survey describes a running server.
type Survey struct {
	// Product is MySQL or MariaDB. In lower case it is the driver's name.
	Product, Version string
	// Data is the data directory, Programs the directory above bin, and User the UID:GID of the data files.
	Data, Programs, User string
	// Binlog is the base name of the binlog, or is empty.
	Binlog string
	Port   int
	// Largest is the largest schema, and Bytes the estimated size of all tables.
	Largest string
	Bytes   int64
	// TLS is true if the user has configured a certificate.
	TLS bool
	// RestrictedAccounts can log in from some remote addresses, but not from all.
	RestrictedAccounts []string
	// Parameters are the Dataset's.
	Parameters map[string]string
	// Problems prevent a takeover, and Notes do not.
	Problems, Notes []string

	variables, facts rows
}

func (s *Survey) refuse(format string, values ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, values...))
}

func (s *Survey) note(format string, values ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, values...))
}

func (s *Survey) isMariaDB() bool { return s.Product == "MariaDB" }

const (
	tableName     = "concat(table_schema, '.', table_name)"
	accountName   = "concat(user, '@', host)"
	remoteAccount = "host NOT IN ('', 'localhost', '127.0.0.1', '::1')"

	commonFacts = `
SELECT 'bytes', sum(data_length + index_length)` + server.UserTables + `;
SELECT 'largest', table_schema` + server.UserTables + ` GROUP BY table_schema ORDER BY sum(data_length) DESC LIMIT 1;
SELECT if(engine IN ('MyISAM', 'Aria') AND @@version LIKE '%MariaDB%', 'unprotected', 'engine'), ` + tableName + server.UserTables + ` AND engine <> 'InnoDB';
SELECT 'reserved', concat('the schema ', schema_name) FROM information_schema.SCHEMATA WHERE schema_name = 'tripod';
SELECT 'reserved', ` + accountName + ` FROM mysql.user WHERE user REGEXP '^tripod_(monitor|replication|guard|standby_.*)$';
SELECT 'replica', ` + accountName + ` FROM information_schema.PROCESSLIST WHERE command LIKE 'Binlog Dump%';
SELECT 'hostname', ` + accountName + ` FROM mysql.user WHERE ` + remoteAccount + ` AND host REGEXP '[a-z]' AND host NOT LIKE '%:%' AND NOT @@skip_name_resolve;
SELECT 'restricted', ` + accountName + ` FROM mysql.user WHERE ` + remoteAccount + ` AND host <> '%' AND host <> @@hostname;
SELECT 'super', ` + accountName + ` FROM mysql.user WHERE ` + remoteAccount + ` AND super_priv = 'Y';
SELECT 'x509', ` + accountName + ` FROM mysql.user WHERE ssl_type IN ('X509', 'SPECIFIED');
SELECT 'semisync', name FROM mysql.plugin WHERE name IN ('rpl_semi_sync_master', 'rpl_semi_sync_slave') AND @@version NOT LIKE '%MariaDB%';`

	mysqlFacts = `
SELECT 'passwordless', ` + accountName + ` FROM mysql.user WHERE ` + remoteAccount + `
	AND authentication_string = '' AND plugin LIKE '%password' AND account_locked = 'N';
SELECT 'encrypted', name FROM information_schema.INNODB_TABLESPACES WHERE encryption = 'Y';
SELECT 'external', path FROM information_schema.INNODB_DATAFILES WHERE path LIKE '/%';
SHOW GLOBAL STATUS LIKE 'Innodb_redo_log_capacity_resized';
SELECT 'persisted', variable_name FROM performance_schema.persisted_variables;
SELECT 'persisted', variable_name FROM performance_schema.variables_info WHERE variable_source = 'PERSISTED'`

	mariadbFacts = `
SELECT 'passwordless', ` + accountName + ` FROM mysql.global_priv WHERE ` + remoteAccount + `
	AND ifnull(json_value(priv, '$.authentication_string'), '') = '' AND ifnull(json_value(priv, '$.plugin'), 'password') LIKE '%password'
	AND NOT json_contains(priv, 'true', '$.account_locked') <=> 1;
SELECT 'encrypted', plugin_name FROM information_schema.PLUGINS WHERE plugin_type = 'ENCRYPTION' AND plugin_status = 'ACTIVE';
SELECT 'external', filename FROM information_schema.INNODB_SYS_TABLESPACES WHERE filename LIKE '/%' AND LOCATE(@@datadir, filename) <> 1`
)

// Survey changes nothing.
func (c Container) Survey(ctx context.Context) (*Survey, error) {
	v, err := c.query(ctx, "SHOW GLOBAL VARIABLES")
	if err != nil {
		return nil, err
	}
	s := &Survey{Product: "MySQL", Version: v.first("version"), Data: path.Clean(v.first("datadir")), Programs: path.Clean(v.first("basedir")),
		Port: int(v.number("port")), variables: v}
	if strings.Contains(s.Version, "MariaDB") {
		s.Product = "MariaDB"
	}
	if v.first("log_bin") == "ON" {
		s.Binlog = path.Base(v.first("log_bin_basename"))
	}
	owner, err := c(ctx, []string{"stat", "-L", "-c", "%u:%g", path.Join(s.Data, "mysql")})
	if err != nil {
		return nil, err
	}
	s.User = strings.TrimSpace(string(owner))
	if err := s.checkVersion(); err != nil { // the other queries may not work
		s.refuse("%v", err)
		return s, nil
	}
	if err := s.readFacts(ctx, c); err != nil {
		return nil, err
	}
	arguments, err := c.run(ctx, "arguments")
	if err != nil {
		return nil, err
	}
	s.deriveParameters(parseArguments(arguments))
	if _, err := c.run(ctx, "validate", s.Parameters[mycnf.Parameter]); err != nil {
		s.refuse("%s rejects its options, and might not restart. Correct the option files, and prefix the options of plugins with loose-: %v", s.Product, err)
	}
	s.checkFacts()
	s.checkVariables()
	s.checkInstallation(ctx, c)
	s.noteChanges()
	return s, nil
}

func (s *Survey) readFacts(ctx context.Context, c Container) (err error) {
	facts, sources := mysqlFacts, "SHOW REPLICA STATUS"
	if s.isMariaDB() {
		facts, sources = mariadbFacts, "SHOW ALL REPLICAS STATUS"
	}
	if s.facts, err = c.query(ctx, commonFacts+facts); err != nil {
		return err
	}
	s.Bytes, s.Largest = s.facts.number("bytes"), cmp.Or(s.facts.first("largest"), "tripod")
	s.RestrictedAccounts = s.facts["restricted"]
	for _, check := range []struct{ query, problem string }{
		{sources, "the database is a replica, and only a primary can be protected. Specify the primary's StatefulSet, or run STOP REPLICA and RESET REPLICA ALL"},
		{"XA RECOVER", "the database has prepared XA transactions, which a standby's clone may lack. Commit or roll back those that XA RECOVER lists"},
	} {
		if found, err := c.query(ctx, check.query); err != nil {
			return err
		} else if len(found) > 0 {
			s.refuse("%s", check.problem)
		}
	}
	return nil
}
