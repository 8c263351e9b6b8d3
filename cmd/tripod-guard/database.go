package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/builtin"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/dbtls"
)

// database is the flags that say which database runs where.
type database struct {
	kinds                []guard.Kind
	driver, volume, user string
	place                guard.Place
	// confinement is nil if the database's processes need no sandbox.
	confinement *process.Sandbox
}

// addTo shows the defaults of the released driver; choose replaces them by another's.
func (d *database) addTo(fs *pflag.FlagSet) {
	d.kinds = builtin.Kinds()
	var names []string
	for _, kind := range d.kinds {
		names = append(names, kind.Name)
	}
	released := d.kinds[slices.Index(names, guard.ReleasedDriver)]
	fs.StringVar(&d.driver, "driver", cmp.Or(os.Getenv(guard.DriverVariable), released.Name),
		"database engine to run, which also sets the defaults of --programs, --port and --user; one of: "+strings.Join(names, ", "))
	fs.StringVar(&d.place.Secrets, "secrets", "/etc/tripod-db", "directory with the database's credentials")
	fs.StringVar(&d.place.Programs, "programs", released.Programs, "directory with the database's binaries")
	fs.StringVar(&d.place.TLS, "tls", "/etc/tripod-db-tls",
		"directory with the tls.crt and tls.key that the database presents to clients; without them a certificate is generated")
	fs.StringVar(&d.place.Adopt, "adopt", "",
		"directory on the volume with an existing database to take over; applies to the first entry in the Dataset's spec.members")
	fs.StringVar(&d.place.AdoptBinlog, "adopt-binlog", "binlog", "base name of the binlog of the MySQL or MariaDB to take over; empty if it writes none")
	fs.BoolVar(&d.place.DisableModule, "disable-mysql-module", false,
		"run MySQL or MariaDB without the module that keeps KILL, SET GLOBAL and foreign replicas from bypassing the synchronous standby")
	fs.StringVar(&d.user, "user", released.User, "operating system user that runs the database when tripod-guard is started as root")
	for _, kind := range d.kinds {
		if kind.Flags != nil {
			kind.Flags(fs)
		}
	}
}

// choose returns the kind that --driver names, and completes the place with its defaults.
func (d *database) choose(fs *pflag.FlagSet) (kind guard.Kind, err error) {
	i := slices.IndexFunc(d.kinds, func(k guard.Kind) bool { return k.Name == d.driver })
	if i < 0 {
		return kind, fmt.Errorf("--driver is %q, which is not a database engine that this tripod-guard supports. To list the supported engines: "+
			"tripod-guard run --help", d.driver)
	}
	if kind = d.kinds[i]; kind.Name != guard.ReleasedDriver {
		for name, value := range map[string]string{"programs": kind.Programs, "port": fmt.Sprint(kind.Port), "user": kind.User} {
			if !fs.Changed(name) {
				err = errors.Join(err, fs.Set(name, value))
			}
		}
	}
	if err == nil {
		d.place.User, err = lowerUser(d.user)
	}
	if d.place.Apart && errors.As(err, new(user.UnknownUserError)) {
		d.place.User, err = lowerUser("1001:1001") // any user will do for a drill's copy; Bitnami's image names none
	}
	return kind, err
}

// with holds the volume and supervises the processes while work is done on the copy.
func (d *database) with(ctx context.Context, kind guard.Kind, work func(guard.Database) error) (err error) {
	at := d.place
	if at.Apart { // a drill's pod has no guard Secret
		at.IssuedTLS = filepath.Join(at.Secrets, dbtls.MaterialKey)
	}
	// 1. The volume first: its lock says that no other guard runs this copy.
	if at.Volume, err = volume.Open(d.volume); err != nil {
		return err
	}
	defer at.Volume.Close()
	var memory guard.Memory
	if err := errors.Join(at.Volume.Load(&memory), memory.MayRun(kind.Name)); err != nil {
		return err
	}
	if at.Processes, err = process.NewSupervisor(); err != nil {
		return err
	}
	if d.confinement != nil {
		if err := at.Processes.Confine(*d.confinement); err != nil {
			return err
		}
	}
	opened, err := kind.Open(at)
	if err != nil {
		return err
	}
	opened.Parts.Processes, opened.Parts.Store = at.Processes, at.Volume
	// 2. The supervisor outlives the work: it forks and reaps for an orderly stop, and then
	// kills what is left.
	supervising, stop := context.WithCancel(context.WithoutCancel(ctx))
	var group errgroup.Group
	group.Go(func() error { return at.Processes.Run(supervising) })
	err = work(opened)
	stop()
	err = errors.Join(err, group.Wait())
	opened.Wait()
	return err
}
