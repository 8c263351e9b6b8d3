package postgresql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/internal/pginspection"
)

// maxArchiveDelay is how long a WAL file may wait for the archiver.
const maxArchiveDelay = 5 * time.Minute

// archiverQuery also reads the queue in archive_status. pg_stat_archiver alone misses a command
// that hangs, is empty, is not found or is killed by a signal.
const archiverQuery = `SELECT pg_is_in_recovery(), current_setting('archive_command'), current_setting('data_directory'), current_setting('unix_socket_directories'),
	queue.oldest IS NOT NULL AND coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
	coalesce(extract(epoch FROM now() - queue.oldest), 0)::bigint
	FROM pg_stat_archiver, (SELECT min(modification) AS oldest FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'
		AND (current_setting('archive_mode') = 'always' OR current_setting('archive_mode') = 'on' AND NOT pg_is_in_recovery())) queue`

// archivingCheck fails while WAL is not archived. PostgreSQL keeps that WAL without any bound. On
// a replica the problem is advisory, because it does not hold up a promotion.
func archivingCheck(ctx context.Context, conn *pgx.Conn) (driver.Check, error) {
	c := driver.Check{Name: checkArchiving}
	var command, dataDirectory, socketDirectory string
	var failing bool
	var waitedSeconds int64
	if err := conn.QueryRow(ctx, archiverQuery).Scan(&c.Advisory, &command, &dataDirectory, &socketDirectory, &failing, &waitedSeconds); err != nil {
		return c, fmt.Errorf("cannot read the state of the WAL archiver: %w", err)
	}
	switch {
	case failing:
		c.Problem = "WAL archiving is failing"
	case time.Duration(waitedSeconds)*time.Second > maxArchiveDelay:
		c.Problem = fmt.Sprintf("WAL has waited more than %.0f minutes to be archived", maxArchiveDelay.Minutes())
	default:
		return c, nil
	}
	// The message does not quote the command, which may hold credentials.
	c.Problem += ", so pg_wal grows and point-in-time recovery falls behind. See the archiver's errors in the database pod's log"
	if strings.Contains(command, "pgbackrest") {
		c.Problem += fmt.Sprintf(". pgBackRest must be configured with pg1-path=%s and pg1-socket-path=%s", dataDirectory, socketDirectory)
	}
	return c, nil
}

// withUnarchivedWAL adds the WAL that the guard has yet to archive to a check that has found no other problem.
func withUnarchivedWAL(checks []driver.Check, unarchived pginspection.UnarchivedWAL) []driver.Check {
	i := slices.IndexFunc(checks, func(c driver.Check) bool { return c.Name == checkArchiving && c.Problem == "" })
	if i < 0 || unarchived.Files == 0 {
		return checks
	}
	checks = slices.Clone(checks)
	checks[i].Advisory = true
	checks[i].Problem = fmt.Sprintf("%d WAL files that this replica wrote as the primary are not archived yet, so the archive may have a gap. "+
		"tripod-guard retries archive_command for them, and logs its errors in the database pod. "+
		"If you use archive_library, archive the files in %s manually and delete them", unarchived.Files, unarchived.Directory)
	return checks
}
