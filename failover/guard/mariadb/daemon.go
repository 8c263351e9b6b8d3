package mariadb

import (
	"context"
	"errors"
	"fmt"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
)

// daemon is one mariadbd, and the guard's client of it.
type daemon struct{ *mysqlfamily.Daemon }

// launch returns when the server has recovered and answers. After an error it has ended.
func (p *place) launch(ctx context.Context, args []string, setup ...string) (*daemon, error) {
	d, err := mysqlfamily.Launch(ctx, p.Place, p.Tool("sbin/mariadbd", args...), setup...)
	return &daemon{d}, err
}

// shutDown returns when the server has ended, after it has sent its log to every replica that is
// connected. A commit that waits for its standby holds that up.
func (d *daemon) shutDown(ctx context.Context) error {
	refused := d.Exec(ctx, "SHUTDOWN WAIT FOR ALL SLAVES") // the answer may be lost in the shutdown
	select {
	case <-d.Child.Done():
		return d.Child.Err()
	case <-ctx.Done():
		return fmt.Errorf("MariaDB has not exited yet: %w", errors.Join(ctx.Err(), refused))
	}
}

// apart runs a server that nobody else can reach, for the time of work.
func (p *place) apart(ctx context.Context, args []string, work func(*daemon) error) error {
	d, err := p.launch(ctx, append(args, "--skip-networking"))
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := work(d); err != nil {
		return err
	}
	return d.shutDown(ctx)
}
