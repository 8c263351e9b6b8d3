package takeover

import (
	"context"
	_ "embed"
	"fmt"
	"path"
	"strings"

	"tripod.dev/tripod/cmd/tripodctl/procedure"
)

//go:embed volume.sh
var lookAtVolume string

// checkVolume names the files for which the guard would refuse the takeover. The guard sees them
// only after the restart, when its refusal keeps the database down.
func (t *Takeover) checkVolume(ctx context.Context, volume, data string) error {
	if !path.IsAbs(volume) {
		return nil // the database is on no volume, which is named already
	}
	seen, err := procedure.Exec(ctx, t.config, t.Cluster, t.pod(), t.container, []string{"sh", "-c", lookAtVolume, "sh", volume, data})
	if err != nil {
		return fmt.Errorf("look at the database's volume: %w", err)
	}
	judgeVolume(string(seen), volume, path.Clean(data), &t.findings)
	return nil
}

func judgeVolume(seen, volume, data string, f *findings) {
	for line := range strings.Lines(seen) {
		switch what, where, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " "); {
		case what == "occupied" && where != data && within(where, data):
			f.miss("the guard needs the folder %s for itself, and the database lies inside it: move the database to another folder of the volume", where)
		case what == "occupied" && where != data:
			f.miss("the guard needs the folder %s, which is not empty: rename it", where)
		case what == "database" && !within(data, where):
			f.miss("%s holds another PostgreSQL database, and the guard runs on no volume with two: move it off the volume", path.Dir(where))
		case what == "log" && (!path.IsAbs(where) || data == volume && within(volume, where)):
			f.miss("pg_wal is a link to %s, which the move of the database's folder would break: link it by an absolute path outside of that folder", where)
		}
	}
}
