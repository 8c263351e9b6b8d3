package effector_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// smallVolume mounts a file system that PostgreSQL's user owns. fill leaves 1 MiB of it free, and
// returns a function that undoes that.
func smallVolume(t *testing.T, path, size string) (fill func() (free func())) {
	must(t, os.Mkdir(path, 0o700))
	must(t, syscall.Mount("tmpfs", path, "tmpfs", 0, "mode=700,size="+size))
	t.Cleanup(func() { _ = syscall.Unmount(path, syscall.MNT_DETACH) })
	succeeds(t, exec.Command("chown", "postgres", path))
	return func() func() {
		var stat syscall.Statfs_t
		must(t, syscall.Statfs(path, &stat))
		filler := filepath.Join(path, "filler")
		must(t, os.WriteFile(filler, make([]byte, int64(stat.Bavail)*stat.Frsize-1<<20), 0o600))
		return func() { must(t, os.Remove(filler)) }
	}
}

func TestWALAndTablespacesAreMeasuredOnTheirOwnVolumes(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1")
	wal, tablespace := filepath.Join(f.dir, "wal"), filepath.Join(f.dir, "tablespace")
	fillWAL, fillTablespace := smallVolume(t, wal, "96m"), smallVolume(t, tablespace, "32m")
	data := f.volume("north-1", "pgdata")
	succeeds(t, exec.Command("install", "-d", "-o", "postgres", "-m", "700", data))
	succeeds(t, plainly(t, "initdb", "-N", "-D", data, "--waldir", filepath.Join(wal, "pg_wal"), "--auth=trust"))
	f.adopts("pgdata")
	f.formAlone(nil)

	// A quarter of 96 MiB, rounded down to a power of two.
	f.rootSees("north-1", "SHOW max_slot_wal_keep_size", "16MB")
	f.checks("north-1", "Room", "")
	free := fillWAL()
	f.checks("north-1", "Room", "the WAL volume at "+wal)
	free()
	f.checks("north-1", "Room", "")

	// The device is /dev/full, on which every write fails.
	test := filepath.Join(wal, "pg_wal", "tripod-write-test")
	must(t, unix.Mknod(test+".new", unix.S_IFCHR|0o600, int(unix.Mkdev(1, 7))))
	must(t, os.Rename(test+".new", test))
	f.hasFault("north-1", v1alpha1.FaultStorageError)
	must(t, os.Remove(test))
	f.hasFault("north-1", "")

	f.rootDoes("north-1", "postgres", "CREATE TABLESPACE cold LOCATION '"+tablespace+"'")
	fillTablespace()
	f.checks("north-1", "Room", "the tablespace at "+tablespace)
}
