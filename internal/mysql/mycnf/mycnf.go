// Package mycnf defines the Dataset parameter my.cnf, which holds the server options of a MySQL or
// MariaDB. Each line is NAME or NAME=VALUE as on the server's command line, so nothing is quoted.
package mycnf

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Parameter is the parameter's name.
const Parameter = "my.cnf"

const maxBytes = 32 << 10

// Option is one line.
type Option string

var (
	syntax   = regexp.MustCompile(`^[a-zA-Z][\w.-]*(=[^\x00\r\n]*)?$`)
	modifier = regexp.MustCompile(`^((loose|skip|enable|disable|maximum|autoset)_)+`)
)

// Name returns the name with underscores, and without modifiers such as loose- and skip-.
func (o Option) Name() string {
	name, _, _ := strings.Cut(string(o), "=")
	return modifier.ReplaceAllString(strings.ReplaceAll(strings.ToLower(name), "-", "_"), "")
}

// Value is empty for an option without one.
func (o Option) Value() string {
	_, value, _ := strings.Cut(string(o), "=")
	return value
}

// anyOf matches the names in a list, in which * stands for any text.
func anyOf(list string) *regexp.Regexp {
	return regexp.MustCompile("^(" + strings.ReplaceAll(strings.Join(strings.Fields(list), "|"), "*", ".*") + ")$")
}

const (
	managedNames = `basedir datadir socket pid_file port user tmpdir bind_address networking name_resolve admin_* extra_port mysqlx* defaults_* no_defaults
		daemonize console log_error log_basename general_log_file slow_query_log_file log_slow_query_file secure_file_priv
		ssl ssl_cert ssl_key auto_generate_certs server_id *gtid* log_bin log_bin_* log_slave_updates log_replica_updates sync_binlog max_binlog_size
		binlog_format binlog_checksum binlog_do_db binlog_ignore_db binlog_row_image binlog_annotate_row_events binlog_order_commits binlog_error_action
		binlog_transaction_compression* binlog_alter_two_phase binlog_legacy_event_pos expire_logs_days
		*relay_log* master_* replica_* replicate_* slave_* report_* rpl_* clone* init_slave init_replica init_rpl_role wsrep* group_replication*
		innodb_flush_log_at_trx_commit innodb_fast_shutdown innodb_data_home_dir innodb_log_group_home_dir innodb_undo_directory innodb_doublewrite_dir
		aria_log_dir_path read_only super_read_only offline_mode disabled_storage_engines max_connections max_user_connections event_scheduler`
	unsupportedNames = `grant* init_file initialize* bootstrap chroot help version print_defaults validate_config debug* tc_heuristic_recover
		innodb_force_recovery innodb_read_only transaction_read_only innodb_directories early_plugin_load plugin_load keyring* *key_management*
		encrypt_* *_encrypt *_encryption *_encrypt_tables innodb_encrypt_log`
	// expandedNames are the options of MariaDB that match a leading * above, but whose abbreviations do not.
	expandedNames = `aria_encrypt_tables innodb_encrypt_tables innodb_tablespaces_encryption max_relay_log_size file_key_management`
)

var (
	managed, unsupported = anyOf(managedNames), anyOf(unsupportedNames)
	// protected lists the options that must not be set under another name.
	protected = slices.Concat(strings.Fields(managedNames), strings.Fields(unsupportedNames), strings.Fields(expandedNames), Fixed)
	// completeNames are options of their own, although a protected name begins with them.
	completeNames = []string{"general_log", "innodb", "innodb_doublewrite", "log_slow_query", "slow_query_log"}
)

// Managed is true for an option that the guard sets, or whose default the guard depends on.
func (o Option) Managed() bool { return managed.MatchString(o.Name()) }

// Unsupported is true for an option of a feature that does not work under the guard.
func (o Option) Unsupported() bool { return unsupported.MatchString(o.Name()) }

// Fixed lists the options that are chosen when a data directory is created, and cannot change afterwards.
var Fixed = []string{"lower_case_table_names", "innodb_page_size", "innodb_data_file_path"}

// aliasOf returns the protected option that MariaDB could set for this line although its name differs, or "". MariaDB
// ignores the text up to the first dot of any name, and accepts a unique prefix of a name.
func (o Option) aliasOf() string {
	name := o.Name()
	if _, rest, qualified := strings.Cut(name, "."); qualified {
		inner := Option(rest)
		if name = inner.Name(); inner.Managed() || inner.Unsupported() || slices.Contains(Fixed, name) {
			return name
		}
	}
	i := slices.IndexFunc(protected, func(full string) bool { return full != name && strings.HasPrefix(full, name) })
	if i < 0 || slices.Contains(completeNames, name) {
		return ""
	}
	return strings.TrimRight(protected[i], "_*")
}

// Check reports why the parameter cannot contain the option.
func (o Option) Check() error {
	switch {
	case !syntax.MatchString(string(o)):
		return fmt.Errorf("%.80q is not one line of the form NAME or NAME=VALUE", string(o))
	case o.Managed():
		return fmt.Errorf("Tripod manages the option %s: remove it from %s", o.Name(), Parameter)
	case o.Unsupported():
		return fmt.Errorf("Tripod does not support the option %s: remove it from %s", o.Name(), Parameter)
	case o.aliasOf() != "":
		return fmt.Errorf("the server could read %.80s as the restricted option %s: use the option's full name in %s, or remove it",
			o.Name(), o.aliasOf(), Parameter)
	case o.Name() == "innodb_data_file_path" && (!strings.HasPrefix(o.Value(), "ibdata1:") || strings.Contains(o.Value(), "/")):
		return fmt.Errorf("innodb_data_file_path must begin with ibdata1 and name no directory, but is %q", o.Value())
	}
	return nil
}

// Parse validates the parameter, and returns its options in order. It skips empty lines and comment lines.
func Parse(text string) (options []Option, _ error) {
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s has %d bytes, and the limit is %d", Parameter, len(text), maxBytes)
	}
	for line := range strings.Lines(text) {
		o := Option(strings.TrimSpace(line))
		if o == "" || o[0] == '#' {
			continue
		}
		if err := o.Check(); err != nil {
			return nil, err
		}
		options = append(options, o)
	}
	return options, nil
}
