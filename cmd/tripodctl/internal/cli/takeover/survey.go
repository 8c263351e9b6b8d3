package takeover

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/mysql/mysqlsurvey"
)

//go:embed inside.sh
var inside string

// The running server is asked, because its files need not be on the volume: Bitnami's image writes
// them at each start. Of a setting's rows the last counts. What ALTER SYSTEM has set stays in its file.
const surveyQuery = `SELECT json_build_object(
	'version', current_setting('server_version_num')::int, 'data', current_setting('data_directory'), 'port', current_setting('port')::int,
	'standby', pg_is_in_recovery(), 'tls', current_setting('ssl')::boolean,
	'tablespaces', (SELECT json_agg(spcname) FROM pg_tablespace WHERE oid >= 16384),
	'awaits', current_setting('synchronous_standby_names'),
	'ordinary', EXISTS (SELECT FROM pg_roles WHERE rolname = 'postgres' AND NOT (rolsuper AND rolcanlogin)),
	'largest', (SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY datname = 'postgres', pg_database_size(oid) DESC LIMIT 1),
	'size', (SELECT pg_size_pretty(sum(pg_database_size(oid))) FROM pg_database),
	'superuser', current_user, 'bytes', (SELECT sum(pg_database_size(oid)) FROM pg_database),
	'archiving', current_setting('archive_mode') <> 'off',
	'archiverFailing', (SELECT last_failed_time > coalesce(last_archived_time, '-infinity') FROM pg_stat_archiver),
	'strings', (SELECT json_object_agg(name, setting) FROM pg_settings WHERE vartype = 'string' AND source IN ('configuration file', 'command line')),
	'unapplied', (SELECT json_agg(concat_ws(' ', name, 'in', sourcefile || ':' || sourceline)) FROM pg_file_settings f WHERE error IS NOT NULL
		AND NOT EXISTS (SELECT FROM pg_settings s WHERE lower(s.name) = lower(f.name) AND s.source IN ('command line', 'override'))),
	'badRules', (SELECT json_agg('line ' || line_number || ': ' || error) FROM pg_hba_file_rules WHERE error IS NOT NULL AND type IS NULL),
	'missingFiles', (SELECT json_agg(name) FROM pg_settings WHERE name IN ('ssl_ca_file', 'ssl_crl_file', 'ssl_dh_params_file')
		AND CASE WHEN setting <> '' THEN (pg_stat_file(setting, true)).size IS NULL END),
	'nameTaken', (to_regrole('tripod_monitor') IS NULL) <> (to_regrole('tripod_replication') IS NULL)
		OR EXISTS (SELECT FROM pg_namespace WHERE nspname = 'tripod' AND nspowner IS DISTINCT FROM to_regrole('tripod_monitor')),
	'rules', pg_read_file(current_setting('hba_file')), 'maps', pg_read_file(current_setting('ident_file'), 0, 1000000, true),
	'settings', (SELECT json_object_agg(lower(name), setting ORDER BY rank) FROM (
		SELECT name, current_setting(name) AS setting, 0 AS rank FROM pg_settings WHERE name = 'shared_buffers'
		UNION ALL SELECT name, setting, seqno FROM pg_file_settings WHERE name IS NOT NULL AND sourcefile NOT LIKE '%/postgresql.auto.conf'
		UNION ALL SELECT name, reset_val, 1000000 FROM pg_settings WHERE source = 'command line') s))`

// survey is what the running database says of itself.
type survey struct {
	// mysql is set for a MySQL or MariaDB. The fields that only PostgreSQL has are then zero.
	mysql *mysqlsurvey.Survey
	// User is UID:GID of its files.
	User          string
	Version, Port int
	Data          string
	Standby, TLS  bool
	Tablespaces   []string
	Awaits        string
	// Ordinary is true when the role postgres is no superuser.
	Ordinary      bool
	Largest, Size string
	Rules, Maps   string
	Settings      map[string]string
	// Superuser is the role that ran the query, and Bytes the size of all databases.
	Superuser string
	Bytes     int64
	// Archiving is true unless archive_mode is off.
	Archiving, ArchiverFailing bool
	// Strings are the configured string settings, including those of ALTER SYSTEM.
	Strings map[string]string
	// Unapplied are the settings in the files that the server does not run with.
	Unapplied []string
	// BadRules are the invalid lines of pg_hba.conf.
	BadRules []string
	// MissingFiles are the TLS settings that name a file which does not exist.
	MissingFiles []string
	// NameTaken is true when somebody else's role or schema has a name that the guard creates.
	NameTaken bool
}

func parseSurvey(answer []byte) (s survey, err error) {
	user, facts, _ := bytes.Cut(answer, []byte("\n"))
	s.User = string(user)
	if err := json.Unmarshal(facts, &s); err != nil {
		return s, fmt.Errorf("cannot parse the result of the query that inspects the database: %w", err)
	}
	return s, nil
}

var (
	remark      = regexp.MustCompile(`(?m)^\s*(#.*)?(\n|\z)`)
	otherFile   = regexp.MustCompile(`(?m)^\s*include.*|^[^#]*[\s,]@.*`)
	trustsHosts = regexp.MustCompile(`(?m)^\s*host[^#\n]*\strust\b`)
	loopback    = regexp.MustCompile(`\s(127\.[\d./]+|::1/128|localhost)\s`)
)

// parameters are the database's settings and rules as a Dataset has them.
func (s survey) parameters(f *findings) map[string]string {
	if s.mysql != nil {
		return maps.Collect(maps.All(s.mysql.Parameters))
	}
	settings := maps.Clone(s.Settings)
	var replaced []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if parameters.CheckSetting(name, settings[name]) != nil {
			replaced = append(replaced, name)
			delete(settings, name)
		}
	}
	if len(replaced) > 0 {
		f.note("Tripod will override these PostgreSQL settings: %s.", strings.Join(replaced, ", "))
	}
	given := map[string]string{parameters.Settings: parameters.Format(settings),
		parameters.Rules: remark.ReplaceAllString(s.Rules, ""), parameters.UserMaps: remark.ReplaceAllString(s.Maps, "")}
	maps.DeleteFunc(given, func(_, text string) bool { return text == "" })
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if err := parameters.Check(name, given[name]); err != nil {
			f.miss("%v", err)
		}
		if line := otherFile.FindString(given[name]); line != "" && parameters.IsFile(name) {
			f.miss("%s includes another file, which the standbys would not have. Replace the include directive with the content of the included file", name)
		}
	}
	for _, rule := range trustsHosts.FindAllString(given[parameters.Rules], -1) {
		if !loopback.MatchString(rule) {
			f.miss("Tripod would expose the database on a node port, where anyone could connect without a password. In pg_hba.conf, change the rule %q",
				strings.Join(strings.Fields(rule), " "))
		}
	}
	if strings.Contains(s.Rules, "ldapbindpasswd") || strings.Contains(s.Rules, "radiussecret") {
		f.note("pg_hba.conf contains a password. The file is copied into the Dataset object, so anyone who can read the Dataset will see the password.")
	}
	return given
}

// check names what a guard would refuse, or would change in silence.
func (s survey) check(r Request, f *findings) {
	if s.TLS && r.TLSSecret == "" {
		f.miss("the database has a TLS certificate that clients may verify, so the standbys need a valid certificate too. " +
			"Pass a Secret with a certificate for all replicas as --tls-secret, or use --tls-secret none if no client verifies it")
	}
	if s.mysql != nil {
		return
	}
	if err := parameters.CheckVersion(s.Version/10000, s.Version%10000); err != nil {
		f.miss("%v", err)
	}
	if s.Standby {
		f.miss("the database is a standby, and only a primary can be protected. Specify the primary's StatefulSet, or promote this standby")
	}
	if s.Awaits != "" {
		f.miss("the database already has synchronous standbys (%s), which Tripod would make asynchronous. "+
			"Clear synchronous_standby_names first", s.Awaits)
	}
	if len(s.Tablespaces) > 0 {
		f.miss("Tripod does not replicate tablespaces: move the tables of %s to pg_default, and drop the tablespaces", strings.Join(s.Tablespaces, ", "))
	}
	if s.Ordinary {
		f.miss("Tripod connects as the role postgres, which must be a superuser that can log in. Run ALTER ROLE postgres SUPERUSER LOGIN, " +
			"or rename the superuser to postgres")
	}
	if strings.HasPrefix(s.User, "0:") {
		f.miss("the database's files belong to root, and PostgreSQL cannot run as root: change their owner to the database's user")
	}
}

// checkRestart reports what the running server tolerates and its next start would not. A rollback
// depends on that start too.
func (s survey) checkRestart(f *findings) {
	if len(s.Unapplied) > 0 {
		f.miss("PostgreSQL has not applied these changed settings: %s. Revert them, or restart the database to prove that it starts with them",
			strings.Join(s.Unapplied, ", "))
	}
	if len(s.BadRules) > 0 {
		f.miss("PostgreSQL would not restart, because its pg_hba.conf has errors: fix %s", strings.Join(s.BadRules, "; "))
	}
	for _, name := range s.MissingFiles {
		f.miss("the setting %s names a file that does not exist, so PostgreSQL would not start when Tripod turns TLS on. Reset that setting", name)
	}
	if s.NameTaken {
		f.miss("a name that Tripod needs is taken. Rename whichever of these exists: the schema tripod in database postgres, the role tripod_monitor, " +
			"the role tripod_replication")
	}
}
