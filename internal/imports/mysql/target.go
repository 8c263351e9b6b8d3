package mysql

import (
	"context"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// targetDatabase creates, closes and drops the imported database in the Dataset.
type targetDatabase struct{ *operation }

// register stores the record before anything else changes.
func (t targetDatabase) register(ctx context.Context) (err error) {
	if t.Phase == "" {
		if t.OriginalCollation, err = t.target.collation(ctx); err != nil {
			return err
		}
	}
	if err := t.target.exec(ctx, "CREATE DATABASE IF NOT EXISTS tripod_import",
		"CREATE TABLE IF NOT EXISTS tripod_import.imports (db varbinary(256) PRIMARY KEY, state json NOT NULL, revision char(36) NOT NULL)"); err != nil {
		return err
	}
	return t.save(ctx, workflow.Preparing)
}

func (t targetDatabase) create(ctx context.Context, collation string) error {
	return t.target.exec(ctx, "CREATE DATABASE "+sqlquote.MySQLIdentifier(t.target.database)+" COLLATE "+sqlquote.MySQLIdentifier(collation))
}

// drop leaves the accounts locked.
func (t targetDatabase) drop(ctx context.Context) error {
	if err := workflow.InOrder(ctx, t.lockAccounts, t.makeWritable); err != nil {
		return err
	}
	return t.alter(ctx, "DROP DATABASE IF EXISTS "+sqlquote.MySQLIdentifier(t.target.database))
}

func (t targetDatabase) makeWritable(ctx context.Context) error {
	if readOnly, err := t.target.isReadOnly(ctx); !readOnly {
		return err
	}
	return t.alter(ctx, t.target.openStatement())
}

// alter runs a statement that locks all tables, and disconnects the readers that it would wait for.
func (t targetDatabase) alter(ctx context.Context, statement string) error {
	return workflow.Poll(ctx, fastPoll, "the Dataset's readers have released the tables", func() (bool, error) {
		worker, err := t.target.connect(ctx)
		if err != nil {
			return false, err
		}
		defer worker.close()
		if _, err := t.target.kill(ctx, t.target.sql("readers")); err != nil {
			return false, err
		}
		err = worker.exec(ctx, t.workerPrelude(), "SET lock_wait_timeout = 1", statement)
		if isError(err, lockWaitTimeout) || isError(err, deadlock) {
			return false, nil
		}
		return true, err
	})
}

// writers returns the quoted, unlocked accounts that may be able to write to the database.
func (t targetDatabase) writers(ctx context.Context) (accounts []string, err error) {
	rows, err := t.target.rows(ctx, t.target.sql("writers"))
	for _, r := range rows {
		if r["locked"] == "N" {
			accounts = append(accounts, sqlquote.MySQLLiteral(r["name"])+"@"+sqlquote.MySQLLiteral(r["origin"]))
		}
	}
	return accounts, err
}

// lockAccounts keeps clients out while the database cannot be read-only, because the import loads or drops it.
func (t targetDatabase) lockAccounts(ctx context.Context) error {
	accounts, err := t.writers(ctx)
	t.LockedAccounts = slices.Compact(slices.Sorted(slices.Values(append(accounts, t.LockedAccounts...))))
	if err != nil || len(t.LockedAccounts) == 0 {
		return err
	}
	if err := t.save(ctx, t.Phase); err != nil {
		return err
	}
	if err := t.target.exec(ctx, "ALTER USER IF EXISTS "+strings.Join(t.LockedAccounts, ", ")+" ACCOUNT LOCK"); err != nil {
		return err
	}
	return t.target.terminate(ctx, "SELECT id FROM performance_schema.processlist WHERE (user, host) <> ('root', 'localhost') "+
		"AND CAST(user AS BINARY) IN (SELECT name FROM (\n"+t.target.sql("writers")+") w)")
}

func (t targetDatabase) unlockAccounts(ctx context.Context) error {
	if len(t.LockedAccounts) == 0 {
		return nil
	}
	accounts := strings.Join(t.LockedAccounts, ", ")
	t.LockedAccounts = nil
	return t.target.exec(ctx, "ALTER USER IF EXISTS "+accounts+" ACCOUNT UNLOCK")
}
