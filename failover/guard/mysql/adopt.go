package mysql

import (
	"context"
	"errors"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
)

// CheckAdoption implements mysqlfamily.Adoptable.
func (c copier) CheckAdoption(ctx context.Context, options map[string]string) error {
	password, err := c.Secret("replication-password")
	return errors.Join(err, checkReplicationPassword(password), c.checkVersion(ctx), c.tryOptions(ctx, options))
}

// PlainServer implements mysqlfamily.Adoptable.
func (c copier) PlainServer(directory string) process.Spec {
	return c.mysqld(directory, "--skip-replica-start", "--relay-log="+relayLogs, "--loose-mysqlx=OFF", "--secure-file-priv=NULL")
}

// PrepareAdopted keeps the GTIDs that the database already has. Without any, the dataset's history begins here.
func (c copier) PrepareAdopted(ctx context.Context, options map[string]string) error {
	d, err := c.launch(ctx, c.Data(), options, slices.Concat(mysqlfamily.KeepBufferPoolDump, []string{"--skip-networking", "--super-read-only=OFF"}))
	if err != nil {
		return err
	}
	defer d.Kill()
	// The standby accounts copy the replication user's hash, so its plugin must not depend on my.cnf.
	if err := c.InstallSchema(ctx, d.Client, "IDENTIFIED WITH caching_sha2_password BY", grants); err != nil {
		return err
	}
	secrets := map[string]string{}
	for _, key := range []string{"monitor-password", "replication-password"} {
		if secrets[key], err = c.Secret(key); err != nil {
			return err
		}
	}
	state, err := mysqlserver.ReadState(ctx, d.Client)
	err = errors.Join(err, recordPasswords(ctx, d.Client, secrets))
	d.Close() // an open session delays the shutdown
	if err := errors.Join(err, shutDown(ctx, d)); err != nil {
		return err
	}
	return durable.WriteFile(c.Data(initialGTIDs), []byte(state.Executed.String()), 0o600)
}
