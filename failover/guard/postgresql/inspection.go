package postgresql

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/internal/pginspection"
)

// inspectionFile is included by the server's configuration, and sets pginspection.Setting.
const inspectionFile = "inspection.conf"

func formatInspection(report pginspection.Report) string {
	encoded, _ := json.Marshal(report) // it holds only strings, numbers and booleans
	return parameters.Format(map[string]string{pginspection.Setting: string(encoded)})
}

// ensureInspectionFile makes the setting exist from the first start on, so that the driver can
// tell an inspection that is pending from a guard that never inspects.
func (p *configFiles) ensureInspectionFile() error {
	path := p.volume.Path("tripod", inspectionFile)
	if exists(path) {
		return nil
	}
	return p.writeOwned(path, []byte(formatInspection(pginspection.Report{})), 0o600)
}

// publishInspection reloads the server with the current findings if they have changed.
func (u *upkeep) publishInspection() error {
	report := pginspection.Report{LowVolumes: u.lowVolumes(), UnarchivedWAL: unarchivedWAL{u.place}.report()}
	if collations := u.collations.Load(); collations != nil {
		report.Collations = *collations
	}
	text := formatInspection(report)
	if text == u.published {
		return nil
	}
	if err := u.writeOwned(u.volume.Path("tripod", inspectionFile), []byte(text), 0o600); err != nil {
		return fmt.Errorf("cannot report the results of the free space and collation checks to the agent: %w", err)
	}
	u.published = text
	u.database.Signal(syscall.SIGHUP)
	return nil
}

// lowVolumes returns the nearly full file systems of pg_wal and of the tablespaces. The data
// directory's own file system is left out, because the guard's status reports it.
func (p *volumeFiles) lowVolumes() []pginspection.Volume {
	links := []string{"pg_wal"}
	tablespaces, _ := os.ReadDir(p.data("pg_tblspc")) // the server does not run without it
	for _, entry := range tablespaces {
		links = append(links, filepath.Join("pg_tblspc", entry.Name()))
	}
	var low []pginspection.Volume
	for _, link := range links {
		path, err := filepath.EvalSymlinks(p.data(link))
		if err != nil || sameFileSystem(path, p.volume.Path()) {
			continue
		}
		if size, free := diskSpace(path); free < pginspection.MinimumFree(size) {
			low = append(low, pginspection.Volume{Link: link, Path: path, Size: size})
		}
	}
	return low
}

func sameFileSystem(a, b string) bool {
	var statA, statB syscall.Stat_t
	return syscall.Stat(a, &statA) == nil && syscall.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}
