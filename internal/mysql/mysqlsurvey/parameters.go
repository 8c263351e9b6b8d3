package mysqlsurvey

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/mycnf"
)

// reservedConnections are the connections that the guard withholds from each client account.
const reservedConnections = 20

// The guard has other defaults than the server for these variables, so their values are always carried over.
var guardDefaults = []string{"character_set_server", "collation_server", "require_secure_transport"}

var (
	// guardPlugins are loaded by the guard itself, or conflict with those.
	guardPlugins = regexp.MustCompile(`semisync_|mysql_clone|auth_socket|group_replication`)
	// pluginOption matches the options that a server knows only after it has opened its data and loaded its plugins.
	pluginOption = regexp.MustCompile(`\.|^(validate_password|connection_control|server_audit|audit_log|(simple|cracklib)_password|password_reuse_check)`)
	// fileOption matches the options whose relative paths name a file in the data directory that a clone would lack.
	fileOption = regexp.MustCompile(`^(ssl_(ca|crl)(path)?|ft_stopword_file)$`)
)

// parseArguments reads the output of the action arguments. An argument without dashes is the value of the one before it.
func parseArguments(output string) (options []mycnf.Option) {
	configured, commandLine, _ := strings.Cut(output, "\x00")
	_, configured, _ = strings.Cut(configured, "\n") // the first line is a heading
	for _, option := range strings.Split(" "+strings.TrimSpace(configured), " --")[1:] {
		options = append(options, mycnf.Option(option))
	}
	previous := ""
	for argument := range strings.SplitSeq(strings.TrimSuffix(commandLine, "\x00"), "\x00") {
		if option, long := strings.CutPrefix(argument, "--"); long {
			options = append(options, mycnf.Option(option))
		} else if strings.HasPrefix(previous, "--") && !strings.Contains(previous, "=") && !strings.HasPrefix(argument, "-") {
			options[len(options)-1] += mycnf.Option("=" + argument)
		}
		previous = argument
	}
	return options
}

// deriveParameters keeps the configured options that the guard does not manage.
func (s *Survey) deriveParameters(configured []mycnf.Option) {
	for _, name := range slices.Concat(s.facts["persisted"], s.impliedOptions()) {
		configured = append(configured, mycnf.Option(name))
	}
	var lines, overridden []string
	for _, o := range configured {
		o = s.effective(o)
		name, value := o.Name(), o.Value()
		s.TLS = s.TLS || name == "ssl_cert"
		switch {
		case name == "max_connections", name == "event_scheduler", name == "plugin_load_add" && value == "":
		case o.Managed():
			overridden = append(overridden, name)
		case o.Unsupported() && strings.Contains(string(o), "=") && slices.Contains([]string{"", "0", "OFF"}, value):
		case o.Check() != nil:
			s.refuse("%v", o.Check())
		case value != "" && (path.IsAbs(value) || fileOption.MatchString(name)) && strings.HasPrefix(s.resolve(value)+"/", s.Data+"/"):
			s.refuse("the option %s names %s in the data directory, which the standbys would lack. Use a path outside that directory", name, value)
		default:
			lines = append(slices.DeleteFunc(lines, func(line string) bool { return line == string(o) }), string(o))
		}
	}
	if slices.Sort(overridden); len(overridden) > 0 {
		s.note("Tripod will override these %s options: %s.", s.Product, strings.Join(slices.Compact(overridden), ", "))
	}
	s.Parameters = map[string]string{
		mycnf.Parameter:   strings.Join(lines, "\n") + "\n",
		"max_connections": fmt.Sprint(min(max(s.variables.number("max_connections")+reservedConnections, 30), 99999)),
		"event_scheduler": "OFF",
	}
	if s.variables.first("event_scheduler") == "ON" {
		s.Parameters["event_scheduler"] = "ON"
	}
}

// impliedOptions lists the variables to carry over even if they are not configured.
func (s *Survey) impliedOptions() []string {
	names := slices.Concat(guardDefaults, mycnf.Fixed, []string{"innodb_buffer_pool_size", "sql_mode", "default_time_zone"})
	if s.Binlog != "" {
		names = append(names, "binlog_expire_logs_seconds")
	}
	if s.isMariaDB() {
		return append(names, "innodb_log_file_size")
	}
	// Clients without TLS need the RSA keys, which every replica generates for itself.
	return append(names, "innodb_redo_log_capacity", "caching_sha2_password_auto_generate_rsa_keys", "sha256_password_auto_generate_rsa_keys")
}

// effective gives an option the value that the server runs with, because a file may have changed since the start.
func (s *Survey) effective(o mycnf.Option) mycnf.Option {
	name := o.Name()
	switch name {
	case "time_zone", "default_time_zone":
		return mycnf.Option("default_time_zone=" + s.variables.first("time_zone"))
	case "plugin_load", "plugin_load_add":
		return mycnf.Option("plugin_load_add=" + strings.Join(slices.DeleteFunc(strings.Split(o.Value(), ";"), guardPlugins.MatchString), ";"))
	case "innodb_redo_log_capacity": // this variable does not reflect innodb_log_file_size
		if capacity := s.facts.first("Innodb_redo_log_capacity_resized"); capacity != "" {
			return mycnf.Option(name + "=" + capacity)
		}
	}
	prefix := ""
	if pluginOption.MatchString(name) || strings.HasPrefix(string(o), "loose") {
		prefix = "loose_"
	}
	if _, isVariable := s.variables[name]; !isVariable || strings.HasPrefix(string(o), "maximum") {
		return o
	}
	value := s.variables.first(name)
	if len(value) >= 1024 { // SHOW VARIABLES truncates long values
		return o
	}
	return mycnf.Option(prefix + name + "=" + value)
}
