package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/internal/mysql/server"
)

// Unguarded implements guard.Kind.Unguarded. It names no command, because the original container returns.
func Unguarded(at guard.Place, volume string) unguarded.Database {
	if at.Adopt == "" {
		return unguarded.Database{Refusal: "only a MySQL or MariaDB that `tripodctl protect` took over can be converted to run without tripod-guard. " +
			"To stop using Tripod, dump the database and restore the dump elsewhere"}
	}
	for _, name := range []string{"data", "run"} {
		if filepath.Clean(at.Adopt) == filepath.Clean(volume) && Exists(filepath.Join(volume, "data", name)) {
			return unguarded.Database{Refusal: fmt.Sprintf("the schema %s cannot move back to %s, where tripod-guard has a directory of that name. "+
				"Move its tables to another schema, and drop it", name, volume)}
		}
	}
	return unguarded.Database{}
}

// Released is true for a volume that the guard has not formed, if RemoveGuardFiles can restore its database.
func (a *Adopter) Released() bool { return a.holdsOriginal() }

// Release removes Tripod's accounts, tables and binlog from the stopped database.
func (a *Adopter) Release(ctx context.Context) error {
	p := a.place
	if a.phase == movingOut {
		return nil
	}
	if refusal := Unguarded(p.Place, p.Volume.Path()).Refusal; refusal != "" {
		return errors.New(refusal)
	}
	err := a.withPlainServer(ctx, p.Data(), guardBinlog, func(db *server.Client) error {
		if err := p.restoreFiles(ctx, db); err != nil {
			return err
		}
		return errors.Join(dropSchema(ctx, db), db.All(ctx, "RESET REPLICA ALL", "DROP USER "+guardAccount))
	})
	if err != nil && Exists(p.Data("tripod")) {
		return fmt.Errorf("cannot remove Tripod's schema from the database: %w", err)
	} else if err != nil { // a rollback must also work for a database that the guard has never been able to start
		slog.Warn("cannot remove Tripod's accounts; drop any account whose name begins with tripod_", "error", err)
	}
	if err := a.retireBinlog(ctx, p.Data(), guardBinlog); err != nil {
		return err
	}
	entries, err := os.ReadDir(p.Data())
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), "tripod.") && entry.Type().IsRegular() {
			err = errors.Join(err, os.Remove(p.Data(entry.Name())))
		}
	}
	if err != nil {
		return err
	}
	return a.enter(movingOut)
}

// RemoveGuardFiles moves the database back to its original directory. Data that was set aside is kept.
func (a *Adopter) RemoveGuardFiles() error {
	p := a.place
	if a.phase == adopted { // a rollback does not call Release
		if err := a.Release(context.Background()); err != nil {
			return err
		}
	}
	if err := removeArchiverDirectory(p.Volume.Path()); err != nil {
		return err
	}
	if a.phase != "" {
		if err := a.moveOut(); err != nil {
			return err
		}
	}
	// After a refused takeover, these directories may be the user's schemas.
	if run := p.Volume.Path("run"); !holdsTables(run) {
		if err := os.RemoveAll(run); err != nil {
			return err
		}
	}
	if holdsTables(p.Volume.Path("tripod")) {
		return nil
	}
	return p.Volume.Forget()
}

func (a *Adopter) moveOut() error {
	if err := a.enter(movingOut); err != nil {
		return err
	}
	if err := a.removePlaceholders(); err != nil {
		return err
	}
	if err := errors.Join(a.layout().MoveOut(), a.place.Own(a.original())); err != nil {
		return err
	}
	return a.collectAside()
}

// collectAside moves the data that the guard has kept to where the original server ignores it.
func (a *Adopter) collectAside() error {
	volume := a.place.Volume
	for _, kept := range []string{volume.Path("tripod", "aside"), volume.Path(NewData), volume.Path(OldData)} {
		if !Exists(kept) {
			continue
		}
		if err := moveAside(kept, a.newAsidePath(filepath.Base(kept))); err != nil {
			return err
		}
	}
	// MariaDB lists even a hidden subdirectory of its data directory as a schema.
	if aside := a.original(asideDirectory); a.place.Product == "MariaDB" && Exists(aside) {
		return moveAside(aside, a.original("mysql", asideDirectory, filepath.Base(a.newAsidePath("release"))))
	}
	return nil
}
