// Package parameters says what the parameters of a PostgreSQL dataset may be. Hub, agent, guard
// and tripodctl all ask it, so they agree on which settings are the user's.
package parameters

import (
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Parameters that are no setting of PostgreSQL.
const (
	// CopyRate bounds a base copy, as pg_basebackup's --max-rate.
	CopyRate = "copyRate"
	// AcceptCollationMismatch is "true" where a replica may be promoted although its collation
	// libraries differ from the primary's. The operator then rebuilds the affected indexes.
	AcceptCollationMismatch = "acceptCollationMismatch"
	// Commits is "on", or "session" where sessions may choose less while no standby is waited for.
	Commits = "synchronous_commit"
	// Settings, Rules and UserMaps hold the text of PostgreSQL's files of these names.
	Settings = "postgresql.conf"
	Rules    = "pg_hba.conf"
	UserMaps = "pg_ident.conf"
)

// maxLength bounds a value: parameters travel with every grant.
const maxLength = 32 << 10

// ofTheDriver are the parameters that never reach the guard.
var ofTheDriver = []string{"statefulSet", "credentialsSecret", CopyRate, AcceptCollationMismatch}

// nameList has the settings of PostgreSQL 15 to 18, in lower case and sorted.
//
//go:embed names.txt
var nameList string

var (
	names     = strings.Fields(nameList)
	wellNamed = regexp.MustCompile(`^[a-z_][a-z0-9_]*(\.[a-z_][a-z0-9_]*)*$`)
	rate      = regexp.MustCompile(`^\d+(\.\d+)?[kM]?$`)
)

// owned are the settings of the guard, by the reason.
var owned = map[string][]string{
	"Tripod manages the database's files": {"config_file", "data_directory", "external_pid_file", "hba_file", "ident_file"},
	"Tripod controls how clients connect to the database": {"listen_addresses", "port", "ssl", "ssl_cert_file", "ssl_key_file",
		"unix_socket_directories", "unix_socket_group", "unix_socket_permissions"},
	"commits must survive a crash": {"data_sync_retry", "fsync", "full_page_writes", "ignore_invalid_pages",
		"recovery_init_sync_method", "restart_after_crash", "wal_log_hints", "zero_damaged_pages"},
	"Tripod manages replication": {"archive_cleanup_command", "cluster_name", "hot_standby", "primary_conninfo", "primary_slot_name",
		"promote_trigger_file", "recovery_end_command", "recovery_min_apply_delay", "recovery_target", "recovery_target_action",
		"recovery_target_inclusive", "recovery_target_lsn", "recovery_target_name", "recovery_target_time", "recovery_target_timeline",
		"recovery_target_xid", "restore_command", "synchronized_standby_slots", Commits, "synchronous_standby_names"},
	"Tripod parses the server log": {"lc_messages", "log_destination", "log_line_prefix", "logging_collector"},
}

// Owned lists the settings that only the guard sets.
func Owned() []string {
	all := slices.Concat(slices.Collect(maps.Values(owned))...)
	slices.Sort(all)
	return all
}

// Harm says why a guard must not run with a setting, or is nil. name is in lower case.
func Harm(name, value string) error {
	for reason, settings := range owned {
		if slices.Contains(settings, name) {
			return fmt.Errorf("%s cannot be changed, because %s. Remove this setting", name, reason)
		}
	}
	const fewest = 10 // PostgreSQL's default
	word := strings.ToLower(strings.TrimSpace(value))
	number, _ := strconv.Atoi(word)
	switch {
	case !wellNamed.MatchString(name) || slices.Contains([]string{"include", "include_dir", "include_if_exists"}, name):
		return fmt.Errorf("%q is not a valid setting name", name)
	case strings.HasPrefix(name, "tripod.") || strings.HasPrefix(name, "tripod_guard."):
		return fmt.Errorf("%s is reserved for Tripod and cannot be changed. Remove this setting", name)
	case strings.ContainsRune(value, 0):
		return fmt.Errorf("%s contains a NUL byte: save it as UTF-8", name)
	case name == "wal_level" && word == "minimal":
		return errors.New("wal_level must be \"replica\" or \"logical\", because standbys cannot replicate otherwise")
	case name == "log_min_messages" && slices.Contains([]string{"error", "log", "fatal", "panic"}, word):
		return errors.New("log_min_messages must be warning or lower, because tripod-guard reads warnings from the server log")
	case name == "wal_receiver_status_interval" && roundsToZeroSeconds(word):
		return errors.New("wal_receiver_status_interval must be at least 1s, because a standby otherwise confirms a commit only after it has replayed it")
	case (name == "max_wal_senders" || name == "max_replication_slots") && number < fewest:
		return fmt.Errorf("%s must be at least %d, because standbys, base backups and tripod-guard depend on it", name, fewest)
	}
	return nil
}

// roundsToZeroSeconds reads the value of a setting whose unit is seconds.
func roundsToZeroSeconds(value string) bool {
	amount := strings.TrimRight(value, "abcdefghijklmnopqrstuvwxyz ")
	number, err := strconv.ParseFloat(amount, 64)
	seconds := map[string]float64{"us": 1e-6, "ms": 1e-3, "": 1, "s": 1, "min": 60, "h": 3600, "d": 86400}[strings.TrimSpace(value[len(amount):])]
	return err == nil && seconds > 0 && math.RoundToEven(number*seconds) == 0
}

// CheckSetting says why a dataset cannot have a setting. Only PostgreSQL can judge the value,
// and an extension's name, which has a dot: the guard asks it.
func CheckSetting(name, value string) error {
	lower := strings.ToLower(name)
	if err := Harm(lower, value); err != nil {
		return err
	}
	if _, known := slices.BinarySearch(names, lower); !known && !strings.Contains(name, ".") {
		return fmt.Errorf("%s is neither a PostgreSQL setting nor one of the driver's parameters %s",
			name, strings.Join(append(slices.Clip(ofTheDriver), Settings, Rules, UserMaps), ", "))
	}
	return nil
}

// Check says why a dataset's member cannot have a parameter.
func Check(name, value string) error {
	switch lower := strings.ToLower(name); {
	case len(value) > maxLength:
		return fmt.Errorf("%s is %d bytes long, but the limit is %d", name, len(value), maxLength)
	case name == CopyRate && value != "" && !rate.MatchString(value):
		return fmt.Errorf("%s must be a rate in bytes per second, such as 512k or 20M", name)
	case name == AcceptCollationMismatch && !slices.Contains([]string{"", "true", "false"}, value):
		return fmt.Errorf(`%s must be "true" or "false"`, name)
	case slices.Contains(ofTheDriver, name), name == Commits, name == Rules, name == UserMaps:
		return nil
	case name == Settings:
		settings, err := Parse(value)
		for _, setting := range slices.Sorted(maps.Keys(settings)) {
			err = errors.Join(err, CheckSetting(setting, settings[setting]))
		}
		return err
	case strings.HasSuffix(lower, ".conf"):
		return fmt.Errorf("%s is not one of the supported files %s, %s and %s", name, Settings, Rules, UserMaps)
	}
	return CheckSetting(name, value)
}

// Options are what a guard is given: the settings by their names in lower case, Commits, Rules and
// UserMaps. A parameter of its own wins over a line of Settings; an empty one counts as absent.
// What Check refuses is left out and named: an older hub may have stored it.
func Options(parameters map[string]string) (options map[string]string, leftOut error) {
	options = map[string]string{}
	if Check(Settings, parameters[Settings]) == nil {
		options, _ = Parse(parameters[Settings]) // checked
	}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		switch err := Check(name, value); {
		case err != nil:
			leftOut = errors.Join(leftOut, err)
		case value == "" || name == Settings || slices.Contains(ofTheDriver, name):
		case IsFile(name):
			options[name] = plain(value)
		default:
			options[strings.ToLower(name)] = value
		}
	}
	return options, leftOut
}

// IsFile is true for an option that is the text of a file.
func IsFile(option string) bool { return option == Rules || option == UserMaps }

// SynchronizesSlots is true when the options have PostgreSQL 17 keep logical slots on its standbys.
func SynchronizesSlots(options map[string]string) bool {
	return slices.Contains([]string{"on", "true", "yes", "1"}, strings.ToLower(options["sync_replication_slots"]))
}
