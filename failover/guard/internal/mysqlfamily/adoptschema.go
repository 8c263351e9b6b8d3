package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
)

// carriedFiles are in the data directory, but a clone lacks them: the settings of SET PERSIST, and the
// credentials of the official MariaDB image's healthcheck.sh. The table mysql.tripod_files carries
// them to every replica, because any replica may be the one that is released.
var carriedFiles = []string{"mysqld-auto.cnf", ".my-healthcheck.cnf"}

// BackupFunction is the stored function through which a MariaDB replica fetches a backup from its source's guard.
const BackupFunction = "mysql.tripod_backup_chunk"

// InstallSchema adds Tripod's accounts and tables to an existing database, and logs the dataset's first
// transaction. identified is the clause of CREATE USER that precedes the password.
func (p *Place) InstallSchema(ctx context.Context, db *server.Client, identified string, grants []string) error {
	if err := dropSchema(ctx, db); err != nil { // of an interrupted attempt
		return err
	}
	for user, key := range map[string]string{server.MonitorUser: "monitor-password", server.ReplicationUser: "replication-password"} {
		password, err := p.Secret(key)
		if err == nil {
			err = db.Exec(ctx, "CREATE USER ? "+identified+" ? PASSWORD EXPIRE NEVER", user, password)
		}
		if err != nil {
			return fmt.Errorf("cannot create the account %s: %w", user, err)
		}
	}
	if err := errors.Join(db.All(ctx, slices.Concat(schema, grants)...), p.storeFiles(ctx, db)); err != nil {
		return err
	}
	return p.LogFirstTransaction(ctx)
}

// LogFirstTransaction begins the GTID history of a database that has none.
func (p *Place) LogFirstTransaction(ctx context.Context) error {
	logged := server.Open(p.Logged())
	defer logged.Close()
	return logged.All(ctx, server.Mark)
}

// dropSchema removes everything that Tripod has added, except the guard's own account.
func dropSchema(ctx context.Context, db *server.Client) error {
	accounts, err := db.Rows(ctx, "SELECT user AS name FROM mysql.user WHERE host = '%' AND (user IN (?, ?) OR LOCATE(?, user) = 1)",
		server.MonitorUser, server.ReplicationUser, server.StandbyPrefix)
	for _, account := range accounts {
		err = errors.Join(err, db.Exec(ctx, "DROP USER ?", account["name"]))
	}
	return errors.Join(err, db.All(ctx, "DROP TABLE IF EXISTS mysql.tripod_passwords, mysql.tripod_files", "DROP FUNCTION IF EXISTS "+BackupFunction,
		"DROP DATABASE IF EXISTS tripod"))
}

func (p *Place) storeFiles(ctx context.Context, db *server.Client) error {
	err := db.All(ctx, "CREATE TABLE mysql.tripod_files (name varbinary(64) PRIMARY KEY, content mediumblob NOT NULL)")
	for _, name := range carriedFiles {
		if content, unread := nofollow.ReadFile(p.Data(name)); !errors.Is(unread, fs.ErrNotExist) {
			err = errors.Join(err, unread, db.Exec(ctx, "INSERT INTO mysql.tripod_files VALUES (?, ?)", name, content))
		}
	}
	return err
}

func (p *Place) restoreFiles(ctx context.Context, db *server.Client) error {
	files, err := db.Rows(ctx, "SELECT name, content FROM mysql.tripod_files")
	if server.ErrorNumber(err) == noSuchTable {
		return nil
	}
	for _, file := range files {
		if path := p.Data(file["name"]); slices.Contains(carriedFiles, file["name"]) {
			err = errors.Join(err, durable.WriteFile(path, []byte(file["content"]), 0o600), p.Own(path))
		}
	}
	return err
}
