package mycnf

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestParseKeepsValuesAndOrder(t *testing.T) {
	got, err := Parse("# comment\n\nsql_mode=\n init_connect=SET @a = '#'\r\nskip-performance-schema")
	if want := []Option{"sql_mode=", "init_connect=SET @a = '#'", "skip-performance-schema"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestParseRejectsOtherSyntax(t *testing.T) {
	for _, text := range []string{"[mysqld]", "!include /x", "--a=1", "a = 1", "innodb_data_file_path=ibdata1:1G;../x:1G", strings.Repeat("a\n", maxBytes)} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%.40q is accepted", text)
		}
	}
}

func TestNoSpellingOfAnUnsafeOptionIsAccepted(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for range 1000 {
		line := pick("", "loose_") + pick("", "skip_", "disable_", "enable_") +
			pick("log_bin", "sync_binlog", "binlog_ignore_db", "replicate_do_db", "slave_skip_errors", "grant_tables", "init_file", "rpl_semi_sync_source_timeout")
		line = strings.ReplaceAll(pick(line, strings.ToUpper(line)), "_", pick("_", "-")) + pick("", "=0")
		if _, err := Parse(line); err == nil {
			t.Fatalf("%q is accepted", line)
		}
	}
}
