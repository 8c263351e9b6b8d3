package mariadb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
)

// A physical clone restores a backup that the source's guard takes with mariadb-backup. It has the source's
// prepared XA transactions and stored values as they are.

// restoreBackup fills the directory that build has made.
func (c clone) restoreBackup(ctx context.Context, result *backupResult) error {
	directory := c.Volume.Path(mysqlfamily.NewData)
	extract := c.Tool("bin/mbstream")
	extract.Args = []string{"--extract", "--directory=" + directory}
	err := c.Processes.Write(ctx, extract, func(input io.Writer) (err error) {
		*result, err = fetchBackup(ctx, c.login, input)
		return err
	})
	switch {
	case result.NeedsDump != "":
		return fmt.Errorf("%w, because %s", errNeedsDump, result.NeedsDump)
	case result.Error != "":
		return fmt.Errorf("the database at %s cannot take a backup: %s", c.login.Address, result.Error)
	case err != nil:
		return fmt.Errorf("cannot fetch a backup from the database at %s: %w", c.login.Address, err)
	}
	prepare := c.Tool("bin/mariadb-backup")
	prepare.Args = []string{"--defaults-file=" + filepath.Join(directory, "backup-my.cnf"), "--prepare", "--target-dir=" + directory}
	if _, err := c.Processes.Output(ctx, prepare, ""); err != nil {
		return fmt.Errorf("cannot prepare the backup: %w", err)
	}
	if result.Unlocked {
		return c.rollBackWaitingCommits(ctx, directory)
	}
	return nil
}

// rollBackWaitingCommits removes the commits that waited for a standby during the backup. InnoDB has only prepared them, and the
// replica receives them through the binlog. Unlike mariadb-backup --rollback-xa, this keeps the XA transactions of clients.
func (c clone) rollBackWaitingCommits(ctx context.Context, directory string) error {
	args, err := c.arguments(directory, 0, nil)
	fixed, fixedErr := c.FixedArguments()
	if err := errors.Join(err, fixedErr); err != nil {
		return err
	}
	recovery, recovered := c.Tool("sbin/mariadbd", append(append(args, fixed...), "--skip-networking", "--tc-heuristic-recover=ROLLBACK")...), false
	recovery.Progress = func(line string) bool {
		recovered = recovered || strings.Contains(line, "without --tc-heuristic-recover")
		return false
	}
	// The server exits with status 1 after a successful recovery, too.
	if _, err := c.Processes.Output(ctx, recovery, ""); !recovered {
		return errors.Join(errors.New("cannot roll back the waiting commits in the backup"), err)
	}
	return nil
}

// startAt gives the restored database its GTID position and history.
func (c clone) startAt(ctx context.Context, position string) error {
	if err := c.fresh.Exec(ctx, "SET GLOBAL gtid_slave_pos = ?", position); err != nil {
		return err
	}
	return c.inherit(ctx)
}
