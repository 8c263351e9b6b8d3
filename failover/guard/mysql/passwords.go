package mysql

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// maxReplicationPassword is the limit of SOURCE_PASSWORD, in bytes.
const maxReplicationPassword = 32

func checkReplicationPassword(password string) error {
	if len(password) > maxReplicationPassword {
		return fmt.Errorf("MySQL accepts at most %d bytes as a replication password: shorten replication-password in the credentials Secret", maxReplicationPassword)
	}
	return nil
}

// passwordKeys maps each account to its key in the credentials Secret.
func passwordKeys(clientUser string) map[string]string {
	return map[string]string{clientUser: "client-password", server.MonitorUser: "monitor-password", server.ReplicationUser: "replication-password"}
}

// recordPasswords creates the table with a digest of the last password that each account got from the
// Secret. The table is in the schema mysql, which the monitor user cannot read.
func recordPasswords(ctx context.Context, db *server.Client, secrets map[string]string) error {
	err := db.Exec(ctx, "CREATE TABLE mysql.tripod_passwords (user varbinary(128) PRIMARY KEY, salt varbinary(64) NOT NULL, digest varbinary(32) NOT NULL)")
	for name, key := range passwordKeys(secrets["client-user"]) {
		err = errors.Join(err, recordPassword(ctx, db, name, secrets[key]))
	}
	return err
}

func recordPassword(ctx context.Context, db *server.Client, name, password string) error {
	salt := rand.Text()
	sum, err := digest(password, salt)
	if err != nil {
		return err
	}
	return db.Exec(ctx, "REPLACE INTO mysql.tripod_passwords VALUES (?, ?, ?)", name, salt, sum)
}

func digest(password, salt string) ([]byte, error) {
	return pbkdf2.Key(sha256.New, password, []byte(salt), 4096, sha256.Size)
}

// passwordKeeper alters an account once for each change of its password in the Secret. Every server
// does so outside the binlog: a logged statement would wait for a standby that may need the new password.
type passwordKeeper struct {
	place
	db *server.Client
	// readOnly is true on a replica, whose keeper must be stopped before a promotion.
	readOnly bool
	// applied caches each account's password that matches its digest.
	applied map[string]string
}

func (k *passwordKeeper) run(ctx context.Context) {
	mysqlfamily.KeepUp(ctx, time.Second, "apply the passwords of the credentials Secret", func() (err error) {
		clientUser, _ := k.Secret("client-user") // the clients' keys are optional once the database exists
		for name, key := range passwordKeys(clientUser) {
			password, _ := k.Secret(key)
			if name == "" || password == "" || password == k.applied[name] {
				continue
			}
			if failure := k.apply(ctx, name, password); failure != nil {
				err = errors.Join(err, fmt.Errorf("cannot change the password of %s: %w", name, failure))
			} else {
				k.applied[name] = password
			}
		}
		if k.readOnly {
			return err
		}
		return errors.Join(err, syncStandbyAccounts(ctx, k.db))
	})
}

func (k *passwordKeeper) apply(ctx context.Context, name, password string) (err error) {
	known, err := k.db.Row(ctx, "SELECT salt, digest FROM mysql.tripod_passwords WHERE user = ?", name)
	if err != nil {
		return err
	}
	if sum, err := digest(password, known["salt"]); err != nil || string(sum) == known["digest"] {
		return err
	}
	if k.readOnly {
		// read_only stays on. A canceled statement could take effect after a promotion.
		ctx = context.WithoutCancel(ctx)
		defer func() { err = errors.Join(err, k.db.Exec(ctx, "SET GLOBAL super_read_only = ON")) }()
		if err := k.db.Exec(ctx, "SET GLOBAL super_read_only = OFF"); err != nil {
			return err
		}
	}
	if name == server.ReplicationUser {
		err = checkReplicationPassword(password)
	}
	if err == nil && known != nil { // a new client-user names an account that Tripod did not create
		err = k.db.Exec(ctx, "ALTER USER IF EXISTS ? IDENTIFIED BY ?", name, password)
	}
	if err != nil {
		return err
	}
	return recordPassword(ctx, k.db, name, password)
}

// syncStandbyAccounts gives the standby accounts the password of the replication user.
func syncStandbyAccounts(ctx context.Context, db *server.Client) error {
	outdated, err := db.Rows(ctx, `SELECT standby.user AS name, hex(model.authentication_string) AS hash FROM mysql.user standby, mysql.user model
		WHERE LOCATE(?, standby.user) = 1 AND model.user = ? AND model.host = '%' AND standby.authentication_string <> model.authentication_string`,
		server.StandbyPrefix, server.ReplicationUser)
	for _, account := range outdated {
		err = errors.Join(err, db.Exec(ctx, "ALTER USER IF EXISTS ? IDENTIFIED WITH caching_sha2_password AS 0x"+account["hash"], account["name"]))
	}
	return err
}
