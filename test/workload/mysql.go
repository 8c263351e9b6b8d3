package workload

import (
	"errors"
	"maps"
	"slices"

	"github.com/go-sql-driver/mysql"
)

// MySQL is the dialect of MySQL 8.0 and 8.4. It has no sequences and only InnoDB tables, and its DDL is atomic.
var MySQL = mysqlDialect()

func mysqlDialect() *Dialect {
	d := *MariaDB
	d.catalog = maps.Clone(d.catalog)
	delete(d.catalog, "sequence")
	d.catalog["account"] = `SELECT user, host, max_questions, hex(authentication_string) FROM mysql.user WHERE user NOT LIKE 'tripod\_standby\_%'`
	d.series = "JSON_TABLE(concat('[0', repeat(',0', {n} - 1), ']'), '$[*]' COLUMNS (seq FOR ORDINALITY)) AS series"
	d.createTickets = "CREATE TABLE {name} (id bigint PRIMARY KEY, v bigint NOT NULL, serial_number bigint AUTO_INCREMENT UNIQUE)"
	d.objects = slices.DeleteFunc(slices.Clone(d.objects), func(o objectKind) bool { return o.kind == "sequence" })
	d.noSequences, d.storageEngines = true, nil
	d.interrupted = func(err error) bool {
		// A KILL just before a commit makes its hook before_commit fail.
		const offlineMode, hookFailed = 3032, 3100
		return MariaDB.interrupted(err) || errors.Is(err, &mysql.MySQLError{Number: offlineMode}) || errors.Is(err, &mysql.MySQLError{Number: hookFailed})
	}
	return &d
}
