package mariadb

import (
	"context"
	"errors"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/process"
)

// CheckAdoption implements mysqlfamily.Adoptable.
func (c copies) CheckAdoption(ctx context.Context, options map[string]string) error {
	version, err := c.version(ctx)
	if err != nil {
		return err
	}
	return errors.Join(version.CheckSupported(), c.tryOptions(ctx, options))
}

// PlainServer implements mysqlfamily.Adoptable.
func (c copies) PlainServer(directory string) process.Spec {
	return c.Tool("sbin/mariadbd", "--basedir="+c.Programs, "--datadir="+directory, "--skip-slave-start", "--relay-log="+relayLogs)
}

// PrepareAdopted begins a new GTID domain, so that the dataset's history is unrelated to any other.
func (c copies) PrepareAdopted(ctx context.Context, options map[string]string) error {
	args, err := c.arguments(c.Data(), freshID(), options)
	if err != nil {
		return err
	}
	return c.apart(ctx, append(args, mysqlfamily.KeepBufferPoolDump...), func(d *daemon) error {
		if err := d.All(ctx, "SET GLOBAL gtid_slave_pos = ''"); err != nil { // the database may once have been a replica
			return err
		}
		return c.InstallSchema(ctx, d.Client, "IDENTIFIED BY", grants)
	})
}
