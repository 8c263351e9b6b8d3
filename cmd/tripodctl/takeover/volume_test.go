package takeover

import (
	"os/exec"
	"path"
	"strings"
	"testing"
)

func TestWhatTheGuardWouldRefuseOnTheVolumeIsSaidBeforeTheRestart(t *testing.T) {
	for name, tc := range map[string]struct{ data, beside, want string }{
		"the volume's root":                     {".", "mkdir data lost+found", ""},
		"a folder, with its log elsewhere":      {"pgdata", "ln -s /wal pgdata/pg_wal", ""},
		"the guard's own folder":                {"data", "true", ""},
		"the guard's folder is taken":           {".", "mkdir data; touch data/dump", "data, which is not empty"},
		"the database is below that folder":     {"data/pgdata", "true", "lies inside it"},
		"an upgrade has left a database":        {"15/main", "mkdir -p '14/old main'; touch '14/old main/PG_VERSION'", "14/old main holds another"},
		"the log's link is relative":            {"pgdata", "ln -s ../wal pgdata/pg_wal", "link to ../wal"},
		"the log would move away from its link": {".", `ln -s "$PWD/wal" pg_wal`, "pg_wal is a link"},
	} {
		volume := t.TempDir()
		data := path.Join(volume, tc.data)
		script := `cd "$1"; mkdir -p "$2/base/1"; touch "$2/PG_VERSION" "$2/base/1/PG_VERSION"; ` + tc.beside + "\n" + lookAtVolume
		seen, err := exec.Command("sh", "-c", script, "sh", volume, data).Output()
		var f findings
		judgeVolume(string(seen), volume, data, &f)
		if err != nil || len(f.missing) != min(1, len(tc.want)) || !strings.Contains(strings.Join(f.missing, ""), tc.want) {
			t.Errorf("%s: want %q, got %q (%v)", name, tc.want, f.missing, err)
		}
	}
}
