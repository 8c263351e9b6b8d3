package server

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/mycnf"
)

// form is what an option's value looks like.
type form struct {
	pattern *regexp.Regexp
	example string
}

var (
	count = form{regexp.MustCompile(`^[0-9]{1,10}$`), "a whole number"}
	size  = form{regexp.MustCompile(`^[1-9][0-9]{0,12}[KMGkmg]?$`), "a size such as 512M or 4G"}
	words = form{regexp.MustCompile(`^[A-Za-z0-9_,]+$`), "letters, digits, '_' and ','"}
)

// options are those that a dataset may set. No promise of the guard's rests on them.
var options = map[string]form{
	"max_connections":            {regexp.MustCompile(`^([3-9][0-9]|[1-9][0-9]{2,4})$`), "a number from 30 to 99999"},
	"innodb_buffer_pool_size":    size,
	"innodb_log_file_size":       size,
	"max_allowed_packet":         size,
	"binlog_expire_logs_seconds": count,
	"slave_parallel_threads":     count,
	"character_set_server":       words,
	"collation_server":           words,
	"sql_mode":                   words,
	mycnf.Parameter:              {},
	"event_scheduler":            {regexp.MustCompile(`^(?i:ON|OFF)$`), "ON or OFF"},
}

// CheckOption says what is wrong with an option.
func CheckOption(name, value string) error {
	switch f, known := options[name]; {
	case name == mycnf.Parameter:
		_, err := mycnf.Parse(value)
		return err
	case !known:
		return fmt.Errorf("driver %s does not support this parameter; it supports %s", Name, strings.Join(slices.Sorted(maps.Keys(options)), ", "))
	case !f.pattern.MatchString(value):
		return fmt.Errorf("expected %s", f.example)
	}
	return nil
}

// Options are the settings of the database among a member's parameters.
func Options(parameters map[string]string) map[string]string {
	picked := maps.Clone(parameters)
	maps.DeleteFunc(picked, func(name, _ string) bool { _, known := options[name]; return !known })
	return picked
}
