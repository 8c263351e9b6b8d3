package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
)

// upgradeInfo names the files in which MariaDB 11 and MariaDB 10 record the version of the system tables.
var upgradeInfo = []string{"mariadb_upgrade_info", "mysql_upgrade_info"}

// version is that of the installed binaries.
func (p *place) version(ctx context.Context) (server.Version, error) {
	if known := p.installed.Load(); known != nil {
		return *known, nil
	}
	out, err := p.Processes.Output(ctx, p.Tool("sbin/mariadbd", "--version"), "")
	if err != nil {
		return server.Version{}, fmt.Errorf("cannot read the MariaDB version (the image must be a MariaDB image): %w", err)
	}
	version, err := server.ParseVersion(string(out))
	if err == nil {
		p.installed.Store(&version)
	}
	return version, err
}

// needsUpgrade says whether the binaries are of a newer series than the copy's system tables. It
// fails if they must not touch the copy: MariaDB changes its files at the first start, for good.
func (p *place) needsUpgrade(ctx context.Context) (bool, error) {
	installed, err := p.version(ctx)
	if err != nil {
		return false, err
	}
	stored := installed
	for _, name := range upgradeInfo {
		if text, err := nofollow.ReadFile(p.Data(name)); err == nil {
			stored, _ = server.ParseVersion(string(text)) // a damaged file counts as the oldest version
			break
		}
	}
	switch order := installed.CompareSeries(stored); {
	case order < 0:
		return false, fmt.Errorf("the data was written by MariaDB %s, and MariaDB %s cannot downgrade it: use the newer image again", stored, installed)
	case order > 0:
		return true, installed.CheckSupported()
	}
	return false, nil
}

// upgrade brings the system tables of the running copy to the version of the binaries. Each copy
// does that for itself, outside the binlog. mariadb-upgrade cannot set the guard's variable, so it
// gets a temporary account, which the guard's module recognizes by its name.
func (p *place) upgrade(ctx context.Context, db *server.Client) error {
	installed, err := p.version(ctx)
	if err != nil {
		return err
	}
	login := server.Login{User: "tripod_upgrade", Password: server.RandomPassword()}
	account := login.User + "@localhost"
	err = db.All(ctx, fmt.Sprintf("CREATE OR REPLACE USER %s IDENTIFIED BY '%s'", account, login.Password), "GRANT ALL ON *.* TO "+account+" WITH GRANT OPTION")
	if err == nil {
		_, err = p.Processes.Output(ctx, p.localTool(login, "bin/mariadb-upgrade", "--force", "--upgrade-system-tables", "--skip-write-binlog"), "")
	}
	if err := errors.Join(err, db.Exec(ctx, "DROP USER IF EXISTS "+account)); err != nil {
		return fmt.Errorf("cannot upgrade the system tables to MariaDB %s: %w", installed, err)
	}
	// MariaDB does not flush the non-transactional tables that it has rebuilt, such as the help tables.
	if err := datadir.Flush(p.Data()); err != nil {
		return err
	}
	return p.recordVersion(p.Data(), installed)
}

// recordVersion writes the version of the system tables into a data directory, as mariadb-upgrade does.
func (p *place) recordVersion(directory string, version server.Version) error {
	path, other := filepath.Join(directory, upgradeInfo[0]), filepath.Join(directory, upgradeInfo[1])
	if version.Major < 11 {
		path, other = other, path
	}
	if err := durable.WriteFile(path, []byte(version.String()+"-MariaDB"), 0o644); err != nil {
		return err
	}
	return errors.Join(p.Own(path), os.RemoveAll(other))
}

// checkSourceVersion fails for a source whose system tables the installed binaries could not read.
func (p *place) checkSourceVersion(ctx context.Context, source *server.Client) (server.Version, error) {
	installed, err := p.version(ctx)
	if err != nil {
		return server.Version{}, err
	}
	theirs, err := source.Version(ctx)
	if err == nil && installed.CompareSeries(theirs) < 0 {
		err = fmt.Errorf("the source database runs MariaDB %s, which MariaDB %s cannot clone: give this pod the newer image", theirs, installed)
	}
	return theirs, err
}
