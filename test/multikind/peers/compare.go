// Package peers plays the same disasters on Tripod and Patroni:
// in the same lab, with the same clients, and with a time to live of 5 s.
// It also compares MySQL under Tripod with Group Replication.
package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
)

// Config of a comparison.
type Config struct {
	// Lab is made and removed for each play.
	Lab lab.Config
	// Only chooses plays by DISASTER/SYSTEM. Patroni is always measured together with Tripod.
	Only *regexp.Regexp
	// MySQL is the directory of a MySQL installation. Without it, an empty Only skips the MySQL rows.
	MySQL string
	// Out gets the rows, Tell the progress.
	Out, Tell io.Writer
}

// Compare plays every chosen disaster on every chosen system. A bad figure is printed like
// a good one; only a play that could not be measured is an error.
func Compare(ctx context.Context, config Config) error {
	var errs []error
	for _, d := range disasters {
		withPeer := config.Only.MatchString(d.name + "/" + patroni)
		if (withPeer || config.Only.MatchString(d.name+"/"+tripod)) && ctx.Err() == nil {
			errs = append(errs, compareDisaster(ctx, config, d, withPeer))
		}
	}
	if config.Only.MatchString(commits) && ctx.Err() == nil {
		fmt.Fprintln(config.Tell, "playing", commits)
		errs = append(errs, compareCommits(ctx, config))
	}
	if config.MySQL == "" && config.Only.String() == "" {
		fmt.Fprintln(config.Tell, "skipping the MySQL rows, because TRIPOD_MYSQL is not set")
	} else if config.selectsMySQL() && ctx.Err() == nil {
		errs = append(errs, compareMySQL(ctx, config))
	}
	if len(errs) == 0 {
		return fmt.Errorf("%q chooses no play: name DISASTER/SYSTEM, as power-loss/patroni, or mysql/", config.Only)
	}
	return errors.Join(errs...)
}

// compareDisaster prints Tripod's rows even if the peer could not be measured.
func compareDisaster(ctx context.Context, config Config, d disaster, withPeer bool) error {
	measure := func(system string) ([]report.Row, error) {
		fmt.Fprintf(config.Tell, "measuring %s/%s\n", d.name, system)
		result, err := play(ctx, config.Lab, system, d)
		if err != nil {
			return nil, fmt.Errorf("measure %s/%s: %w", d.name, system, err)
		}
		fmt.Fprintf(config.Tell, "%s/%s: writes resumed: %t; audit: %+v\n", d.name, system, !result.stopped, result.audit)
		return result.rows("peers/" + d.name), nil
	}
	rows, err := measure(tripod)
	if err == nil && withPeer {
		var theirs []report.Row
		theirs, err = measure(patroni)
		for i, row := range theirs {
			rows[i].Peer, rows[i].Theirs = patroni, row.Ours
		}
	}
	for _, row := range rows {
		err = errors.Join(err, row.Print(config.Out))
	}
	return err
}

func play(ctx context.Context, config lab.Config, system string, d disaster) (r disasterResult, err error) {
	if err := removeLab(ctx, config); err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, removeLab(ctx, config)) }()
	i, err := install(ctx, config, system)
	if err != nil {
		return r, err
	}
	clients := traffic.New(traffic.Config{Copies: i.copies(), User: ledger.ClientUser, Password: password, Database: ledger.Database,
		Seed: 1, Pause: 50 * time.Millisecond, Dir: filepath.Join(i.lab.Folder(""), "journals"), Run: "peers"})
	if err := retry(ctx, time.Minute, clients.Open); err != nil {
		return r, err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	var group errgroup.Group
	group.Go(func() error { return clients.Run(working) })
	group.Go(func() error { r.twoWriters = countTwoWriters(working, i.copies()); return nil })
	pass(ctx, 5*time.Second)
	began := traffic.Monotonic()
	if err = d.strike(ctx, i); err == nil {
		r.stopped = !resumes(ctx, clients.Config().Dir)
		pass(ctx, 10*time.Second) // a returning machine may disturb once more
	}
	ended := traffic.Monotonic()
	stop()
	if err := errors.Join(err, group.Wait()); err != nil {
		return r, err
	}
	err = r.read(ctx, clients.Config(), began, ended)
	return r, err
}

// removeLab also works after ctx has ended.
func removeLab(ctx context.Context, config lab.Config) error {
	return lab.Down(context.WithoutCancel(ctx), config.StateRoot, config.Name, func(string) {})
}

func dial(ctx context.Context, endpoint string) (*pgx.Conn, error) {
	return traffic.Dial(ctx, endpoint, ledger.ClientUser, password, ledger.Database, 5*time.Second)
}

// pass lets an interval of real time go by.
func pass(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// retry calls try until it succeeds, and returns its last error after limit.
func retry(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if pass(ctx, time.Second); ctx.Err() != nil {
			return err
		}
	}
}
