package mysqlserver

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
)

// options maps each setting that a dataset may have to the MariaDB setting with the same syntax.
// No guarantee depends on them.
var options = map[string]string{
	"max_connections":            "max_connections",
	"innodb_buffer_pool_size":    "innodb_buffer_pool_size",
	"max_allowed_packet":         "max_allowed_packet",
	"binlog_expire_logs_seconds": "binlog_expire_logs_seconds",
	"character_set_server":       "character_set_server",
	"collation_server":           "collation_server",
	mycnf.Parameter:              mycnf.Parameter,
	"sql_mode":                   "sql_mode",
	"event_scheduler":            "event_scheduler",
	"innodb_redo_log_capacity":   "innodb_log_file_size",
	"replica_parallel_workers":   "slave_parallel_threads",
}

// CheckOption validates the name and the syntax of a setting.
func CheckOption(name, value string) error {
	if options[name] == "" {
		return fmt.Errorf("driver %s does not support this parameter; it supports %s", Name, strings.Join(slices.Sorted(maps.Keys(options)), ", "))
	}
	return server.CheckOption(options[name], value)
}

// Options selects the database's settings among a member's parameters.
func Options(parameters map[string]string) map[string]string {
	selected := maps.Clone(parameters)
	maps.DeleteFunc(selected, func(name, _ string) bool { return options[name] == "" })
	return selected
}
