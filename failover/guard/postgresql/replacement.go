package postgresql

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/internal/staging"
	"tripod.dev/tripod/internal/durable"
)

// BeginHistory gives a restored database that has shut down a new system identifier, as pg_createsubscriber does. No
// replica and no archive can then take its WAL for the continuation of the original's.
func BeginHistory(ctx context.Context, at guard.Place) error {
	e, _, err := New(restoredConfig(at), at.Volume, at.Processes)
	if err != nil {
		return err
	}
	if tablespaces, _ := os.ReadDir(e.data("pg_tblspc")); len(tablespaces) > 0 {
		return errors.New("the database has tablespaces, which Tripod cannot clone to replicas. Move their tables to pg_default in the restore, and drop them")
	}
	if state, err := e.state(); err != nil || state != shutDown {
		return errors.Join(errors.New("PostgreSQL has not shut down cleanly"), err)
	}
	control, err := nofollow.ReadFile(e.data("global", "pg_control"))
	if err == nil {
		err = setSystemIdentifier(control, uint64(time.Now().Unix())<<32|uint64(rand.Uint32()))
	}
	if err == nil {
		err = e.writeOwned(e.data("global", "pg_control"), control, 0o600)
	}
	if err != nil {
		return err
	}
	// The existing WAL has the old identifier.
	if _, err := e.tool(context.WithoutCancel(ctx), "", "pg_resetwal", "-D", e.data()); err != nil {
		return fmt.Errorf("cannot start a new WAL. Delete this restore, and start another: %w", err)
	}
	return nil
}

// setSystemIdentifier edits the content of pg_control. The identifier comes first in every version, and the CRC of all other fields last.
func setSystemIdentifier(control []byte, identifier uint64) error {
	const identifierBytes, crcBytes = 8, 4
	table := crc32.MakeTable(crc32.Castagnoli)
	for end := identifierBytes; end+crcBytes <= len(control); end += crcBytes {
		if crc32.Checksum(control[:end], table) == binary.NativeEndian.Uint32(control[end:]) {
			binary.NativeEndian.PutUint64(control, identifier)
			binary.NativeEndian.PutUint32(control[end:], crc32.Checksum(control[:end], table))
			return nil
		}
	}
	return errors.New("the file pg_control has a wrong checksum")
}

func (e *Copies) newStagingArea() *staging.Area {
	return staging.NewArea(staging.Database{Volume: e.volume, Secrets: e.cfg.Secrets, Owner: e.cfg.User, Room: e.Room,
		Aside: e.aside, Adapt: e.adaptRestored, Remove: e.removeDataDirectory})
}

// adaptRestored moves the WAL of a restored database to this replica's WAL volume. It also gives the copy this replica's
// ALTER SYSTEM settings, from which takeShared later derives those of the restored time.
func (e *Copies) adaptRestored(directory string) error {
	if _, err := choose(e.installed, directory); err != nil {
		return err
	}
	altered, err := nofollow.ReadFile(e.data("postgresql.auto.conf"))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = e.writeOwned(filepath.Join(directory, "postgresql.auto.conf"), altered, 0o600)
	}
	if err != nil || walVolume() == "" {
		return err
	}
	local := filepath.Join(directory, "pg_wal")
	target, err := e.createWALDirectory()
	if err != nil {
		return fmt.Errorf("cannot create a directory on the WAL volume: %w", err)
	}
	if err := errors.Join(e.copyWAL(local, target), os.RemoveAll(local), os.Symlink(target, local), durable.SyncDir(directory)); err != nil {
		return errors.Join(err, os.RemoveAll(target))
	}
	return nil
}

// copyWAL leaves the subdirectories out, because they are empty and PostgreSQL re-creates them.
func (e *Copies) copyWAL(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		if name := filepath.Join(to, entry.Name()); !entry.IsDir() {
			err = errors.Join(err, copyFile(filepath.Join(from, entry.Name()), name), e.own(name))
		}
	}
	return errors.Join(err, durable.SyncDir(to))
}
