package mysql

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

var reservedDatabases = []string{"mysql", "sys", "information_schema", "performance_schema", "tripod", "tripod_import"}

// Address locates a source database. It never contains a password.
type Address struct {
	User     string `json:"user"`
	Host     string `json:"host"`
	Port     uint64 `json:"port"`
	Database string `json:"database"`
	SSLMode  string `json:"sslMode"`
	SSLCA    string `json:"sslCA,omitempty"`
}

// ParseAddress parses a connection URL. Its errors do not quote the URL, which may contain a password.
func ParseAddress(text string) (Address, error) {
	malformed := errors.New("--from must have the form mysql://USER@HOST[:PORT]/DATABASE")
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "mysql" || u.Fragment != "" || strings.Contains(u.Host, ",") {
		return Address{}, malformed
	}
	query, queryErr := url.ParseQuery(u.RawQuery)
	port, portErr := strconv.ParseUint(cmp.Or(u.Port(), "3306"), 10, 16)
	a := Address{User: u.User.Username(), Host: u.Hostname(), Port: port, Database: strings.TrimPrefix(u.Path, "/"),
		SSLMode: strings.ToUpper(cmp.Or(query.Get("ssl-mode"), "REQUIRED")), SSLCA: query.Get("ssl-ca")}
	query.Del("ssl-mode")
	query.Del("ssl-ca")
	switch _, hasPassword := u.User.Password(); {
	case hasPassword || query.Has("password"):
		err = fmt.Errorf("--from must not contain a password. Put it into the key %s of the Dataset's credentials Secret", workflow.PasswordKey)
	case cmp.Or(queryErr, portErr) != nil, a.User == "", a.Host == "", a.Database == "", strings.ContainsFunc(a.User+a.Database+a.SSLCA, unicode.IsControl):
		err = malformed
	case len(query) > 0 || !slices.Contains([]string{"DISABLED", "REQUIRED", "VERIFY_CA", "VERIFY_IDENTITY"}, a.SSLMode):
		err = errors.New("--from accepts only the parameters ssl-mode (DISABLED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY) and ssl-ca")
	case strings.HasPrefix(a.SSLMode, "VERIFY") != (a.SSLCA != ""):
		err = errors.New("--from must set ssl-ca together with ssl-mode=VERIFY_CA or ssl-mode=VERIFY_IDENTITY")
	case strings.ContainsAny(a.Database, `'"\`):
		err = errors.New("mysqldump cannot copy a database whose name contains a quote or a backslash. Move the tables to another database")
	case slices.Contains(reservedDatabases, strings.ToLower(a.Database)):
		err = fmt.Errorf("database %s cannot be imported, because the Dataset uses that name. Move the tables to another database", a.Database)
	}
	return a, err
}

// clientArguments are for mysql and mysqldump.
func (a Address) clientArguments() []string {
	arguments := []string{"--protocol=TCP", "--host=" + a.Host, fmt.Sprint("--port=", a.Port), "--user=" + a.User,
		"--ssl-mode=" + a.SSLMode, "--get-server-public-key"}
	if a.SSLCA != "" {
		arguments = append(arguments, "--ssl-ca="+a.SSLCA)
	}
	return arguments
}

// channelOptions are for CHANGE REPLICATION SOURCE.
func (a Address) channelOptions() string {
	options := fmt.Sprintf("SOURCE_HOST = %s, SOURCE_PORT = %d", sqlquote.MySQLLiteral(a.Host), a.Port)
	switch a.SSLMode {
	case "DISABLED":
		return options + ", GET_SOURCE_PUBLIC_KEY = 1"
	case "VERIFY_IDENTITY":
		options += ", SOURCE_SSL_VERIFY_SERVER_CERT = 1"
	}
	return options + ", SOURCE_SSL = 1, SOURCE_SSL_CA = " + sqlquote.MySQLLiteral(a.SSLCA)
}
