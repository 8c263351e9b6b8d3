package mariadb

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
)

// daemon is one mariadbd, and the guard's client of it.
type daemon struct {
	*mysqlfamily.Daemon
	recovery recoveryReport
}

// launch returns when the server has recovered and answers. After an error it has ended.
func (p *place) launch(ctx context.Context, args []string, setup ...string) (*daemon, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer writer.Close()
	report := make(chan recoveryReport)
	go func() { // until the server has exited
		defer reader.Close()
		log := bufio.NewReader(reader)
		report <- readRecoveryReport(log, os.Stderr)
		_, _ = io.Copy(os.Stderr, log)
	}()
	spec := p.Tool("sbin/mariadbd", args...)
	spec.Files[2] = writer
	d, err := mysqlfamily.Launch(ctx, p.Place, spec, setup...)
	_, _ = writer.WriteString(endOfStart) // the reader is open until it has this line
	return &daemon{Daemon: d, recovery: <-report}, err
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
