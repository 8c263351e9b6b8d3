package mariadb

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"
)

const (
	lockWaiterPoll = 200 * time.Millisecond
	// eventsPerPage is small because SHOW BINLOG EVENTS holds the lock that commits need.
	eventsPerPage = 200
	// maxCheckedEvents bounds the part of the binlog that is searched for DDL.
	maxCheckedEvents = 1_000_000
)

var (
	// transactionControl matches the only statements in a row-based binlog that are not DDL.
	transactionControl = regexp.MustCompile(`^(BEGIN|COMMIT|ROLLBACK|SAVEPOINT|XA )`)
	plainName          = regexp.MustCompile(`^[0-9A-Za-z_$]+$`)
	databaseDDL        = regexp.MustCompile(`(?i)\b(DATABASE|SCHEMA)\b`)
)

// mayAffect is false only if a statement certainly does not name the table or drop its database.
// Other names than plain ones can be spelled in several ways.
func mayAffect(statement, table string) bool {
	return !plainName.MatchString(table) || databaseDDL.MatchString(statement) ||
		regexp.MustCompile(`(?i)(^|[^A-Za-z_])`+regexp.QuoteMeta(table)+`($|[^0-9A-Za-z_])`).MatchString(statement)
}

// checkNoDDL returns errSchemaChanged if the binlog has DDL for the table after the snapshot.
// MariaDB's catalog is not versioned, so a snapshot shows a table's current name and columns. DDL
// is logged before its metadata lock is released, so the caller must have requested that lock.
func (s *snapshot) checkNoDDL(ctx context.Context, table string) error {
	end, err := s.admin.Row(ctx, "SHOW MASTER STATUS")
	if err != nil {
		return err
	}
	file, offset := s.position.File, s.position.Offset
	for range maxCheckedEvents / eventsPerPage {
		if file == end["File"] && offset >= end.Int("Position") {
			return nil
		}
		events, err := s.admin.Rows(ctx, "SHOW BINLOG EVENTS IN ? FROM ? LIMIT ?", file, offset, eventsPerPage)
		if err != nil {
			return err
		}
		if len(events) == 0 {
			break
		}
		for _, event := range events {
			offset = event.Int("End_log_pos")
			switch info := event["Info"]; {
			case event["Event_type"] == "Rotate":
				file, _, _ = strings.Cut(info, ";")
				offset = 4
			case strings.HasPrefix(event["Event_type"], "Query") && !transactionControl.MatchString(info) && mayAffect(info, table):
				return errSchemaChanged
			}
			if file == end["File"] && offset >= end.Int("Position") {
				return nil
			}
		}
	}
	return errSchemaChanged
}

// awaitLockWaiter returns an error when a statement may be waiting for the scan's metadata lock.
// All later writes to the table would queue behind that statement, so the scan must end.
func (s *snapshot) awaitLockWaiter(ctx context.Context, table string) error {
	tick := time.NewTicker(lockWaiterPoll)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		waiters, err := s.admin.Rows(ctx, `SELECT LEFT(info, 4096) AS statement, state = 'Waiting for table metadata lock' AND time_ms < 1000 AS recent
			FROM information_schema.PROCESSLIST WHERE state IN ('Waiting for table metadata lock', 'Waiting for table flush')`)
		if err != nil {
			return err
		}
		for _, waiter := range waiters {
			if waiter.Int("recent") == 0 || mayAffect(waiter["statement"], table) {
				return errors.New("the table scan was canceled to unblock a statement that is waiting for a metadata lock. Run tripodctl verify again")
			}
		}
	}
}
