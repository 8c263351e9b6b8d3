package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// EventKeeper runs scheduled events on one primary. A replica stores every replicated event as
// SLAVESIDE_DISABLED, whether it is enabled on the primary or not. So the primary records each
// event's status in tripod.events, which is replicated, and a new primary restores it from there.
// An event that was changed after its last record stays off, and the preflight check Events names it.
type EventKeeper struct {
	*Place
	// Catalog is a table expression with the columns db, name, definer, status and modified of every event.
	Catalog string
	// DB is not logged.
	DB *server.Client
	// Scheduler is false if the dataset's parameters turn events off.
	Scheduler bool
}

const (
	// The table is created with the first event, so that copies of every release get it by replication.
	createEventRecords = `CREATE TABLE IF NOT EXISTS tripod.events (db varbinary(192), name varbinary(192),
		status varchar(20) NOT NULL, modified bigint NOT NULL, PRIMARY KEY (db, name)) ENGINE = InnoDB`
	sameEvent = "r.db = BINARY e.db AND r.name = BINARY e.name"

	// A one-time event is disabled outside the binlog when it has run, so a former primary may still have it enabled.
	eventsToRestore = `SELECT e.db, e.name, e.definer, r.status FROM %s e JOIN tripod.events r ON ` + sameEvent + `
		WHERE UNIX_TIMESTAMP(e.modified) <= r.modified AND e.status <> 'DISABLED'
		AND r.status IN ('ENABLED', 'DISABLED') AND BINARY r.status <> BINARY e.status`
	// REPLICA_SIDE_DISABLED, as MySQL 8.4 calls that status, is longer than the column.
	eventsToRecord = `SELECT e.db, e.name, LEFT(e.status, 20) AS status, UNIX_TIMESTAMP(e.modified) AS modified
		FROM %s e LEFT JOIN tripod.events r ON ` + sameEvent + `
		WHERE r.name IS NULL OR BINARY r.status <> BINARY LEFT(e.status, 20) OR UNIX_TIMESTAMP(e.modified) > r.modified`
	droppedEvents = `SELECT r.db, r.name FROM tripod.events r WHERE NOT EXISTS (SELECT 1 FROM %s e WHERE ` + sameEvent + `)`
)

// Run restores the events, starts the scheduler, and then keeps the records until ctx ends.
func (k *EventKeeper) Run(ctx context.Context) {
	logged := server.Open(k.Logged())
	defer logged.Close()
	restored := false
	KeepUp(ctx, PollInterval, "run scheduled events", func() error {
		if !restored {
			if err := k.restore(ctx); err != nil {
				return err
			}
			restored = true
		}
		return k.record(ctx, logged)
	})
	if restored {
		// A switchover also hands over an event that was created a moment ago.
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = k.record(last, logged) // the database may have ended
	}
}

func (k *EventKeeper) restore(ctx context.Context) error {
	events, err := k.DB.Rows(ctx, fmt.Sprintf(eventsToRestore, k.Catalog))
	if server.ErrorNumber(err) == noSuchTable {
		err = nil
	}
	for _, event := range events {
		action := map[string]string{"ENABLED": "ENABLE", "DISABLED": "DISABLE"}[event["status"]]
		name := sqlquote.MySQLIdentifier(event["db"], event["name"])
		// Without the definer the event would run with the guard's permissions from now on.
		if failure := k.DB.Exec(ctx, "ALTER DEFINER = "+QuoteAccount(event["definer"])+" EVENT "+name+" "+action); failure != nil {
			err = errors.Join(err, fmt.Errorf("cannot restore the event %s: %w", name, failure))
		}
	}
	if k.Scheduler {
		err = errors.Join(err, k.DB.Exec(ctx, "SET GLOBAL event_scheduler = ON"))
	}
	return err
}

const noSuchTable = 1146

func (k *EventKeeper) record(ctx context.Context, logged *server.Client) error {
	known, err := k.DB.Row(ctx, `SELECT EXISTS (SELECT 1 FROM `+k.Catalog+` e) AS events,
		EXISTS (SELECT 1 FROM information_schema.TABLES WHERE table_schema = 'tripod' AND table_name = 'events') AS records`)
	if err != nil || known.Int("events")+known.Int("records") == 0 {
		return err
	}
	if known.Int("records") == 0 {
		if err := logged.Exec(ctx, createEventRecords); err != nil {
			return err
		}
	}
	changed, err := k.DB.Rows(ctx, fmt.Sprintf(eventsToRecord, k.Catalog))
	for _, e := range changed {
		err = errors.Join(err, logged.Exec(ctx, "REPLACE INTO tripod.events VALUES (?, ?, ?, ?)", e["db"], e["name"], e["status"], e.Int("modified")))
	}
	dropped, unread := k.DB.Rows(ctx, fmt.Sprintf(droppedEvents, k.Catalog))
	for _, e := range dropped {
		err = errors.Join(err, logged.Exec(ctx, "DELETE FROM tripod.events WHERE db = ? AND name = ?", e["db"], e["name"]))
	}
	return errors.Join(err, unread)
}

// QuoteAccount quotes a definer, which the server shows as USER@HOST, or as ROLE@ for a role.
func QuoteAccount(definer string) string {
	at := strings.LastIndex(definer, "@")
	if at < 0 || at == len(definer)-1 {
		return sqlquote.MySQLIdentifier(strings.TrimSuffix(definer, "@"))
	}
	return sqlquote.MySQLIdentifier(definer[:at]) + "@" + sqlquote.MySQLIdentifier(definer[at+1:])
}
