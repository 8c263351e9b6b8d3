package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

const (
	// lockTimeout limits the wait for the source's open transactions, and holdTimeout the time for which the tables then stay locked.
	lockTimeout  = 2 * time.Second
	holdTimeout  = 5 * time.Second
	lockAttempts = 3
)

var errTablesBusy = errors.New("a long transaction is using the source's tables. Find it in information_schema.INNODB_TRX, and let it end")

// position is a place in the binlog of one server.
type position struct {
	ServerUUID string `json:"serverUUID"`
	File       string `json:"file"`
	Offset     uint64 `json:"offset"`
	// GTIDs has every transaction before the position. It may also have later transactions of other databases.
	GTIDs string `json:"gtids"`
}

func (s *server) binlogStatus(ctx context.Context) (row, error) {
	old, err := s.isTrue(ctx, "@@version LIKE '8.0.%'")
	if err != nil {
		return nil, err
	}
	if old {
		return s.row(ctx, "SHOW MASTER STATUS")
	}
	return s.row(ctx, "SHOW BINARY LOG STATUS")
}

// position requires that the database's tables are locked.
func (s *server) position(ctx context.Context) (position, error) {
	status, statusErr := s.binlogStatus(ctx)
	logged, loggedErr := s.loggedGTIDs(ctx)
	uuid, uuidErr := s.value(ctx, "@@server_uuid")
	offset, err := strconv.ParseUint(status["Position"], 10, 64)
	return position{ServerUUID: uuid, File: status["File"], Offset: offset, GTIDs: logged}, cmp.Or(statusErr, loggedErr, uuidErr, err)
}

// loggedGTIDs includes the transactions that are committing. The binlog, and so a replica, can have them before gtid_executed does.
func (s *server) loggedGTIDs(ctx context.Context) (string, error) {
	// A transaction moves from gtid_owned to gtid_executed, so this order misses none.
	owned, ownedErr := s.value(ctx, "@@GLOBAL.gtid_owned")
	executed, executedErr := s.value(ctx, "@@GLOBAL.gtid_executed")
	committing, err := gtidset.ParseOwned(owned)
	return executed + "," + committing.String(), cmp.Or(ownedErr, executedErr, err)
}

// withTablesLocked runs work at most once. If it returns nil, no client has changed the source's tables during work.
func (o *operation) withTablesLocked(ctx context.Context, work func(context.Context) error) error {
	attempts := 0
	return workflow.Poll(ctx, lockTimeout, "the source's tables can be locked", func() (bool, error) {
		err := o.tryWithTablesLocked(ctx, work)
		if attempts++; errors.Is(err, errTablesBusy) && attempts < lockAttempts {
			return false, nil
		}
		return true, err
	})
}

func (o *operation) tryWithTablesLocked(ctx context.Context, work func(context.Context) error) (err error) {
	tables, err := o.source.tables(ctx)
	if err != nil {
		return err
	}
	for i, name := range tables {
		tables[i] = o.source.qualified(name) + " WRITE" // A steady stream of writes would starve a READ lock.
	}
	blocker, err := o.openBlocker(ctx, lockTimeout)
	if err != nil {
		return err
	}
	defer func() {
		if blocker.close(); err != nil {
			cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), workflow.StepTimeout)
			defer cancel()
			_ = o.source.terminate(cleanup, lockHolder(o.blockerLock())) // The session's timeouts end it otherwise.
		}
	}()
	began := time.Now()
	waiting, cancel := context.WithTimeoutCause(ctx, lockTimeout, errTablesBusy)
	defer cancel()
	// wait_timeout releases the locks if this command hangs or loses its network.
	err = blocker.exec(waiting, fmt.Sprint("SET wait_timeout = ", holdTimeout.Seconds()+1), "LOCK TABLES "+strings.Join(tables, ", "))
	if isError(err, lockWaitTimeout) || isError(err, deadlock) || errors.Is(err, errTablesBusy) {
		return errTablesBusy
	}
	if err != nil {
		return err
	}
	holding, cancel := context.WithTimeoutCause(ctx, holdTimeout, fmt.Errorf("the snapshot took longer than %v. Check the load of both servers", holdTimeout))
	defer cancel()
	if err := work(holding); err != nil {
		return err
	}
	if err := blocker.exec(ctx, "UNLOCK TABLES"); err != nil {
		return err
	}
	o.printf("The snapshot delayed the source's clients by %v.", time.Since(began).Round(time.Millisecond))
	return nil
}
