package hub

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"tripod.dev/tripod/hub/api/backup"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/encryption"
	hubstore "tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/datadir"
)

// Founding begins a new incarnation of the hub on one member that does not run:
// out of its own data when the majority is lost for good, or out of a backup
// (docs/safety.md#loss-of-quorum).
type Founding struct {
	Config Config
	// Backup to restore; empty recovers what the member has.
	Backup string
	// Lost are all other members, for a recovery.
	Lost []string
	// Incarnation to begin; 0 is the next one.
	Incarnation uint64
	Logger      *slog.Logger
}

// Draft returns the statement that two operators must sign, and changes nothing.
func (f Founding) Draft(_ context.Context) (text []byte, err error) {
	err = f.alone(func(s hubstore.Founding) error {
		text, err = s.Draft()
		return err
	})
	return text, err
}

// Carry carries the statement out. The member's old data stays beside the new.
func (f Founding) Carry(_ context.Context, text []byte, signatures []statement.Signature) error {
	return f.alone(func(s hubstore.Founding) error { return s.Carry(text, signatures) })
}

// BackUp writes the state of a member that does not run to a file.
func BackUp(_ context.Context, config Config, file string) error {
	config = config.withDefaults()
	lock, err := lockDataDirectory(config.DataDir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing is written to it
	if err := datadir.BackUp(filepath.Join(config.DataDir, "store"), file); err != nil {
		return err
	}
	return backup.Seal(file, backup.Origin{Member: config.Name, Version: Version})
}

// alone does something to the store of a member that does not run.
func (f Founding) alone(do func(hubstore.Founding) error) error {
	f.Config = f.Config.withDefaults()
	if err := f.Config.Validate(); err != nil {
		return err
	}
	ca := filepath.Join(f.Config.DataDir, "pki", "ca.key")
	if _, err := os.Stat(ca); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("the CA file %s is missing, and agents would not trust the hub without it. "+
			"First copy the pki directory that you saved with the backups into %s", ca, f.Config.DataDir)
	}
	if err := f.checkKeys(); err != nil {
		return err
	}
	lock, err := lockDataDirectory(f.Config.DataDir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing is written to it
	return do(f.ofStore())
}

func (f Founding) ofStore() hubstore.Founding {
	return hubstore.Founding{
		Config: hubstore.Config{
			Name: f.Config.Name, DataDir: filepath.Join(f.Config.DataDir, "store"),
			Members: []hubstore.Member{f.Config.self().stored()},
			TLS:     &tls.Config{}, // nothing is dialled or served
			Logger:  f.Logger,
		},
		Backup: f.Backup, Lost: f.Lost, Incarnation: f.Incarnation,
	}
}

// checkKeys says whether this member has the keys that the backup needs. With an
// operator's own configuration that is the operator's to know.
func (f Founding) checkKeys() error {
	if f.Backup == "" || f.Config.EncryptionConfigFile != "" {
		return nil
	}
	facts, err := backup.Verify(f.Backup)
	if err != nil {
		return err
	}
	if len(facts.Keys) == 0 {
		return nil
	}
	path := filepath.Join(f.Config.DataDir, "pki", "encryption.yaml")
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("cannot read the encryption keys: %w", err)
	}
	ring, err := encryption.ParseRing(text)
	if len(text) > 0 && err != nil {
		return fmt.Errorf("cannot read %s: %w", path, err)
	}
	for _, name := range facts.Keys {
		if !slices.Contains(ring.Names(), name) {
			return fmt.Errorf("backup %s cannot be decrypted, because its key %s is missing from file %s. "+
				"Copy the pki directory that you saved with this backup into %s", f.Backup, name, path, f.Config.DataDir)
		}
	}
	return nil
}
