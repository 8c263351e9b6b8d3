package mysql

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyVersionsWithReadOnlySchemasAreAccepted(t *testing.T) {
	for version, accepted := range map[string]bool{
		"8.0.22": true, "8.0.36-28": true, "8.4.0-google": true, "8.0.21": false, "5.7.44-log": false, "9.1.0": false, "10.11.6-MariaDB": false,
	} {
		if err := checkVersion(version); (err == nil) != accepted {
			t.Errorf("%s: got %v", version, err)
		}
	}
}

func TestMissingGrantsAreNamed(t *testing.T) {
	const global = "GRANT SELECT, PROCESS, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO `u`@`%` WITH GRANT OPTION"
	for grant, want := range map[string][]string{
		"GRANT ALL PRIVILEGES ON `a_b`.* TO `u`@`%`":                         nil,
		"GRANT ALTER, EVENT, LOCK TABLES, SHOW VIEW ON `a\\_b`.* TO `u`@`%`": {"GRANT TRIGGER ON `a\\_b`.* TO `u`@`%`"},
		"GRANT ALL PRIVILEGES ON `a_b`.`t` TO `u`@`%`":                       {"GRANT SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, ALTER ON `a\\_b`.* TO `u`@`%`"},
	} {
		if got := missingGrants([]string{global, grant}, "a_b"); !slices.EqualFunc(got, want, strings.HasSuffix) {
			t.Errorf("%s: got %q, want %q", grant, got, want)
		}
	}
}
