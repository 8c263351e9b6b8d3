package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
)

const (
	guardBinlog = "binlog"
	// asideDirectory is hidden, because the volume's root may be a data directory, in which MySQL searches for tablespaces.
	asideDirectory = ".tripod-aside"
)

// KeepBufferPoolDump stops a short-lived server from loading or replacing the list of cached pages.
var KeepBufferPoolDump = []string{"--innodb-buffer-pool-load-at-startup=OFF", "--innodb-buffer-pool-dump-at-shutdown=OFF"}

// retireBinlog moves the binlog with that base name, which may be empty, out of a data directory, along with
// the files that have the guard's names. After a crash, acknowledged transactions may be only
// prepared in InnoDB, so a server must first recover with that binlog.
func (a *Adopter) retireBinlog(ctx context.Context, directory, name string) error {
	crashed, err := binlogInUse(directory, name)
	if crashed {
		err = a.withPlainServer(ctx, directory, name, func(*server.Client) error { return nil })
	}
	if err != nil {
		return fmt.Errorf("cannot complete the crash recovery of %s: %w", directory, err)
	}
	entries, err := os.ReadDir(directory)
	if err != nil {
		return err
	}
	target := a.newAsidePath("binlog")
	for _, suffix := range []string{`index`, `state|\d+|\d+\.idx`} { // no index may list a missing file
		pattern := regexp.MustCompile(`^(` + regexp.QuoteMeta(name) + `|` + guardBinlog + `|relay)\.(` + suffix + `)$`)
		for _, entry := range entries {
			if !pattern.MatchString(entry.Name()) {
				continue
			}
			if err := moveAside(filepath.Join(directory, entry.Name()), filepath.Join(target, entry.Name())); err != nil {
				return err
			}
		}
		if err := durable.SyncDir(directory); err != nil {
			return err
		}
	}
	return nil
}

func (a *Adopter) newAsidePath(kind string) string {
	return a.place.Volume.Path(asideDirectory, kind+time.Now().UTC().Format("-20060102T150405.000Z"))
}

func moveAside(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	return os.Rename(from, to)
}

// binlogInUse reads LOG_EVENT_BINLOG_IN_USE_F in the last file, which a clean shutdown clears.
func binlogInUse(directory, name string) (bool, error) {
	const flagsOffset = 4 + 17 // the magic number, and the fields before the flags of the first event
	index, err := nofollow.ReadFile(filepath.Join(directory, name+".index"))
	if name == "" || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || len(index) == 0 {
		return false, err
	}
	paths := strings.Split(strings.TrimSpace(string(index)), "\n")
	last, err := nofollow.Open(filepath.Join(directory, filepath.Base(paths[len(paths)-1])))
	if err != nil {
		return false, err
	}
	defer last.Close()
	var flags [1]byte
	if _, err = last.ReadAt(flags[:], flagsOffset); errors.Is(err, io.EOF) {
		return true, nil
	}
	return flags[0]&1 != 0, err
}

// withPlainServer runs work on a server that no client can reach, and then shuts that server down cleanly.
func (a *Adopter) withPlainServer(ctx context.Context, directory, binlog string, work func(*server.Client) error) error {
	p, spec := a.place, a.PlainServer(directory)
	spec.Args = append(append(spec.Args, KeepBufferPoolDump...), "--skip-networking", "--event-scheduler=OFF", "--server-id=1",
		"--log-bin="+binlog, "--binlog-expire-logs-seconds=0", "--socket="+p.Socket(), "--pid-file="+p.Volume.Path("run", "plain.pid"))
	if err := os.RemoveAll(p.Socket() + ".lock"); err != nil {
		return err
	}
	d, err := Launch(ctx, p, spec)
	if err != nil {
		return err
	}
	defer d.Kill()
	err = work(d.Client)
	d.Close()
	d.Child.Signal(syscall.SIGTERM)
	select {
	case <-d.Child.Done():
		return errors.Join(err, d.Child.Err())
	case <-ctx.Done():
		return ctx.Err()
	}
}
