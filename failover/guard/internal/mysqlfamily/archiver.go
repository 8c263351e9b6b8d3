package mysqlfamily

import (
	"context"
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/mysql/server"
)

// This file has what the guard shares with the archiver, which runs in another container of its pod.

const (
	// RetainedBinlogs is the base name of the archiver's hard links to binlog files. They are in the data directory, so a re-clone deletes them.
	RetainedBinlogs = "tripod.retained"
	// ArchiverBackups is the directory, relative to the volume, for the temporary files of base backups.
	ArchiverBackups = "archiver/backups"
	// ArchiverWorkPrefix begins the names of the directories into which the server writes a base backup. The guard's
	// sandbox lets the server write only below directories that existed when the guard started.
	ArchiverWorkPrefix = "run/base-backup-"

	// archiverTimeout is how long the files of an archiver outlast its last report.
	archiverTimeout = time.Hour
)

var guardPasswordStatement = regexp.MustCompile(`CREATE USER ` + guardAccount + ` IDENTIFIED BY '([^']+)'`)

// SidecarLogins returns the logins to try for a process that runs as the guard's user in another container.
func SidecarLogins(volume, product string) []server.Login {
	login := server.Login{Address: filepath.Join(volume, "run", strings.ToLower(product)+".sock"), Local: true, User: "root"}
	script, _ := nofollow.ReadFile(filepath.Join(volume, "tripod", initFile)) // Only some servers have one.
	if found := guardPasswordStatement.FindSubmatch(script); found != nil {
		login.User, login.Password = guardUser, string(found[1])
		return []server.Login{login}
	}
	// The server's container may have another /etc/passwd, in which the guard has named this UID root.
	logins := []server.Login{login}
	if self, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil && self.Username != login.User {
		login.User = self.Username
		logins = append(logins, login)
	}
	return logins
}

// NewRestorePlace is NewPlace for a restored database, whose accounts may not match this process's user.
func NewRestorePlace(at guard.Place, product string) (*Place, error) {
	p, err := NewPlace(at, product)
	if err == nil {
		p.useGuardAccount()
	}
	return p, err
}

// pruneArchiverFiles frees the space that a dead or removed archiver has left in use. It first gives the archiver time to start.
func (in *Instance) pruneArchiverFiles(ctx context.Context) {
	const startupGrace = 10 * time.Minute
	started := time.Now()
	KeepUp(ctx, time.Minute, "delete the files of an archiver that has stopped", func() error {
		if time.Since(started) < startupGrace {
			return nil
		}
		return pruneArchiverFiles(in.lifecycle.place.Volume.Path(), time.Now())
	})
}

func pruneArchiverFiles(volume string, now time.Time) error {
	if status, err := os.Stat(filepath.Join(volume, archive.StatusFile)); err == nil && now.Sub(status.ModTime()) < archiverTimeout {
		return nil
	}
	links, err := SeriesIn(filepath.Join(volume, "data"), RetainedBinlogs)
	work, _ := filepath.Glob(filepath.Join(volume, ArchiverWorkPrefix+"*")) // The pattern is valid.
	for _, path := range slices.Concat(links, work, []string{filepath.Join(volume, ArchiverBackups)}) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// removeArchiverDirectory keeps a released server from listing that directory as a schema. A user's schema of the same name stays.
func removeArchiverDirectory(volume string) error {
	status := filepath.Join(volume, archive.StatusFile)
	if !Exists(status) || holdsTables(filepath.Dir(status)) {
		return nil
	}
	return os.RemoveAll(filepath.Dir(status))
}
