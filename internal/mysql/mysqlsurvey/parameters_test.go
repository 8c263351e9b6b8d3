package mysqlsurvey

import (
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/internal/mysql/mycnf"
)

func TestParametersFollowTheRunningServer(t *testing.T) {
	s := &Survey{Product: "MySQL", Data: "/data", facts: rows{"persisted": {"validate_password.length"}},
		variables: rows{"wait_timeout": {"60"}, "max_connections": {"151"}, "time_zone": {"+08:00"}, "validate_password.length": {"12"},
			"innodb_data_file_path": {"ibdata1:12M"}, "innodb_force_recovery": {"0"}}}
	s.deriveParameters(parseArguments("mysqld would have been started with the following arguments:\n" +
		"--wait-timeout=5 --sync_binlog=0 --init-connect=SET NAMES utf8 --plugin-load=semisync_master.so;audit.so --innodb-force-recovery=0 \n" +
		"\x00mysqld\x00-u\x00mysql\x00--ssl-cert=/tls/crt\x00--ssl-ca\x00ca.pem\x00"))
	options, err := mycnf.Parse(s.Parameters[mycnf.Parameter])
	for _, want := range []mycnf.Option{"wait_timeout=60", "init-connect=SET NAMES utf8", "plugin_load_add=audit.so", "default_time_zone=+08:00",
		"loose_validate_password.length=12"} {
		if !slices.Contains(options, want) {
			t.Errorf("%q is missing from %q (%v)", want, options, err)
		}
	}
	if !s.TLS || s.Parameters["max_connections"] != "171" || !strings.Contains(s.Notes[0], "sync_binlog") ||
		len(s.Problems) != 1 || !strings.Contains(s.Problems[0], "ssl_ca names ca.pem") {
		t.Errorf("got %+v", s)
	}
}
