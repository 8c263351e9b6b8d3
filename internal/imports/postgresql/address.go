package postgresql

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// Address holds the libpq parameters of a source database. It never contains a password.
type Address map[string]string

var (
	// net/url does not parse libpq's list of hosts.
	urlPattern    = regexp.MustCompile(`^(?i:postgres(?:ql)?)://([^@/?]+)@([^@/?]+)/([^/?]+)(?:\?(.*))?$`)
	hostPattern   = regexp.MustCompile(`^(?:([\w.-]+)|\[([[:xdigit:]:.]+)\])(?::(\d{1,5}))?$`)
	urlParameters = []string{"sslmode", "sslrootcert", "sslcrl", "channel_binding"}
)

// ParseAddress parses a connection URL. Its errors do not quote the URL, which may contain a password.
func ParseAddress(text string) (Address, error) {
	malformed := errors.New("--from must have the form postgresql://USER@HOST[:PORT][,HOST[:PORT]]/DATABASE or mysql://USER@HOST[:PORT]/DATABASE. " +
		"Only PostgreSQL and Oracle MySQL databases can be imported")
	match := urlPattern.FindStringSubmatch(text)
	if match == nil {
		return nil, malformed
	}
	user, userErr := url.PathUnescape(match[1])
	database, databaseErr := url.PathUnescape(match[3])
	query, queryErr := url.ParseQuery(match[4])
	switch {
	case strings.Contains(match[1], ":") || query.Has("password"):
		return nil, fmt.Errorf("--from must not contain a password. Put it into the key %s of the Dataset's credentials Secret", workflow.PasswordKey)
	case cmp.Or(userErr, databaseErr, queryErr) != nil || len(database) > 63:
		return nil, malformed
	case slices.Contains([]string{maintenanceDatabase, "template0", "template1"}, database):
		return nil, fmt.Errorf("database %s cannot be imported, because both servers need it themselves. Move the tables to another database", database)
	}
	var hosts, ports []string
	for host := range strings.SplitSeq(match[2], ",") {
		parts := hostPattern.FindStringSubmatch(host)
		if parts == nil {
			return nil, malformed
		}
		hosts, ports = append(hosts, parts[1]+parts[2]), append(ports, cmp.Or(parts[3], "5432"))
	}
	a := Address{"user": user, "dbname": database, "host": strings.Join(hosts, ","), "port": strings.Join(ports, ","), "sslmode": "require"}
	for name := range query {
		if !slices.Contains(urlParameters, name) {
			return nil, fmt.Errorf("--from accepts only the parameters %s", strings.Join(urlParameters, ", "))
		}
		a[name] = query.Get(name)
	}
	if strings.ContainsFunc(conninfo(a), unicode.IsControl) {
		return nil, malformed
	}
	return a, nil
}

// Database is the name of the database on both servers.
func (a Address) Database() string { return a["dbname"] }

// connectTo returns the connection string for a database of the source's primary.
func (a Address) connectTo(database string) string {
	parameters := maps.Clone(a)
	maps.Copy(parameters, Address{
		"dbname": database, "target_session_attrs": "primary", "connect_timeout": "10",
		"keepalives_idle": "10", "keepalives_interval": "5", "keepalives_count": "4", "tcp_user_timeout": "30000",
		"options": "-c statement_timeout=0 -c lock_timeout=0 -c idle_in_transaction_session_timeout=0 -c row_security=off",
	})
	return conninfo(parameters)
}

func conninfo(parameters map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		pairs = append(pairs, name+"="+sqlquote.ConnInfoValue(parameters[name]))
	}
	return strings.Join(pairs, " ")
}
