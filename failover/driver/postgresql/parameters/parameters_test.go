package parameters

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func TestWhatAMemberMayHave(t *testing.T) {
	for _, c := range []struct{ name, value, refusal string }{
		{"work_mem", "64MB", ""},
		{"TimeZone", "Europe/Zurich", ""},
		{"pg_stat_statements.track", "all", ""},
		{"wal_level", "logical", ""},
		{"statefulSet", "db", ""},
		{"copyRate", "20M", ""},
		{"synchronous_commit", "session", ""},
		{"postgresql.conf", "\ufeff# ours\r\nwork_mem 8MB # why\r\n", ""},
		{"work_men", "64MB", "neither a PostgreSQL setting"},
		{"statefulset", "db", "statefulSet"},
		{"copyRate", "20 MB", "as 512k or 20M"},
		{"acceptCollationMismatch", "true", ""},
		{"acceptCollationMismatch", "yes", `must be "true" or "false"`},
		{"FSYNC", "off", "survive a crash"},
		{"Synchronous_Commit", "off", "cannot be changed"},
		{"synchronous_standby_names", "", "manages replication"},
		{"tripod.least_synchronous_commit", "off", "cannot be changed"},
		{"wal_level", "Minimal", `"replica" or "logical"`},
		{"max_wal_senders", "0", "at least 10"},
		{"log_min_messages", "error", "warning or lower"},
		{"wal_receiver_status_interval", "0", "wal_receiver_status_interval"},
		{"wal_receiver_status_interval", "100 ms", "wal_receiver_status_interval"},
		{"wal_receiver_status_interval", "0.1min", ""},
		{"a.b = 1\nfsync", "off", "not a valid setting name"},
		{"work_mem", "1\x00", "NUL byte"},
		{"hba.conf", "", "not one of the supported files"},
		{"pg_hba.conf", strings.Repeat("#", maxLength+1), "the limit is"},
		{"postgresql.conf", "synchronous_commit = session", "cannot be changed"},
		{"postgresql.conf", "include 'other.conf'", "not a valid setting name"},
		{"postgresql.conf", "\nwork_mem = 8 MB", "line 2"},
	} {
		if err := Check(c.name, c.value); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%q: got %v, want %q", c.name, err, c.refusal)
		}
	}
}

func TestAStoredParameterThatIsRefusedCostsNoOther(t *testing.T) {
	got, leftOut := Options(map[string]string{"statefulSet": "db", "colour": "blue", "fsync": "off", "Work_Mem": "8MB", "max_wal_size": "",
		Settings: "work_mem = 4MB\nsearch_path = '\"$user\", ''a\\\\b'''", Rules: "a\r\nb"})
	if diff := cmp.Diff(map[string]string{"work_mem": "8MB", "search_path": `"$user", 'a\b'`, Rules: "a\nb"}, got); diff != "" {
		t.Error(diff)
	}
	if leftOut == nil || !strings.Contains(leftOut.Error(), "colour") || !strings.Contains(leftOut.Error(), "fsync") {
		t.Errorf("left out: %v", leftOut)
	}
}

func TestAValueStaysAValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := map[string]string{"a.b": rapid.StringOf(rapid.RuneFrom([]rune("'\\\n\r\t #=n07ä"))).Draw(t, "value")}
		text := Format(want)
		if got, err := Parse(text); err != nil || !cmp.Equal(got, want) || strings.Count(text, "\n") != 1 {
			t.Fatalf("%q is read as %q: %v", text, got, err)
		}
	})
}

func TestTheGuardOwnsOnlySettingsThatExist(t *testing.T) {
	if !slices.IsSorted(names) {
		t.Error("names.txt is not sorted")
	}
	for _, name := range Owned() {
		if !slices.Contains(names, name) {
			t.Errorf("%s is no setting", name)
		}
	}
}

func TestVersionsThatAnswerTooEarlyAreRefused(t *testing.T) {
	for version, good := range map[[2]int]bool{{14, 20}: false, {15, 12}: false, {15, 13}: true, {16, 8}: false, {17, 4}: false, {17, 5}: true, {18, 0}: true} {
		if err := CheckVersion(version[0], version[1]); (err == nil) != good {
			t.Errorf("%v: %v", version, err)
		}
	}
}
