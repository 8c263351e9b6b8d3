package mariadb

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
)

// passwordKeeper gives the accounts of one running copy the passwords of the credentials Secret.
// Every copy does that for itself, outside the binlog: a logged statement would wait for the
// standby, which may need the new password to connect.
type passwordKeeper struct {
	*place
	db *server.Client
	// domain is the dataset's main GTID domain, which salts the digests.
	domain uint32
	// client is the user and the password that were last compared with tripod.passwords.
	client [2]string
}

func (k *passwordKeeper) run(ctx context.Context) {
	mysqlfamily.KeepUp(ctx, time.Second, "apply the passwords of the credentials Secret", func() error {
		// The standby's account comes first: a replica uses a password once the other account accepts it.
		return errors.Join(
			k.renewOwn(ctx, "replication-password", "LOCATE(?, user) = 1", server.StandbyPrefix),
			k.renewOwn(ctx, "replication-password", "user = ?", server.ReplicationUser),
			k.renewOwn(ctx, "monitor-password", "user = ?", server.MonitorUser),
			k.renewClient(ctx))
	})
}

// renewOwn alters those of Tripod's accounts that meet the condition and have another password
// than the Secret's key.
func (k *passwordKeeper) renewOwn(ctx context.Context, key, condition, name string) error {
	password, err := k.Secret(key)
	if err != nil {
		return err
	}
	accounts, err := k.db.Rows(ctx, `SELECT user FROM mysql.global_priv WHERE host = '%' AND `+condition+`
		AND NOT JSON_VALUE(priv, '$.authentication_string') <=> ?`, name, server.PasswordHash(password))
	for _, account := range accounts {
		err = errors.Join(err, k.alter(ctx, account["user"], password))
	}
	return err
}

// renewClient alters the clients' account once for each change of the Secret, so that a password
// which a person has set by ALTER USER stays. tripod.passwords has a digest of the Secret's last
// value, and a clone gets it together with the account.
func (k *passwordKeeper) renewClient(ctx context.Context) error {
	user, noUser := k.Secret("client-user")
	password, noPassword := k.Secret("client-password")
	if noUser != nil || noPassword != nil || k.client == [2]string{user, password} {
		return nil // only the formation needs these keys
	}
	err := k.db.Exec(ctx, "CREATE TABLE IF NOT EXISTS tripod.passwords (user varbinary(384) PRIMARY KEY, digest char(64) NOT NULL) ENGINE = InnoDB")
	if err != nil {
		return err
	}
	known, err := k.db.Row(ctx, "SELECT digest FROM tripod.passwords WHERE user = ?", user)
	if err != nil {
		return err
	}
	key, err := pbkdf2.Key(sha256.New, password, fmt.Appendf(nil, "%d%s", k.domain, user), 4096, sha256.Size)
	digest := hex.EncodeToString(key)
	if err == nil && known["digest"] != "" && known["digest"] != digest {
		err = k.alter(ctx, user, password)
	}
	if err == nil {
		err = k.db.Exec(ctx, "REPLACE INTO tripod.passwords VALUES (?, ?)", user, digest)
	}
	if err == nil {
		k.client = [2]string{user, password}
	}
	return err
}

func (k *passwordKeeper) alter(ctx context.Context, user, password string) error {
	if err := k.db.Exec(ctx, "ALTER USER IF EXISTS ? IDENTIFIED BY PASSWORD ?", user, server.PasswordHash(password)); err != nil {
		return fmt.Errorf("cannot change the password of %s: %w", user, err)
	}
	return nil
}
