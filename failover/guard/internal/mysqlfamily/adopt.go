package mysqlfamily

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/mycnf"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Adoptable is the part of a takeover that differs between MariaDB and MySQL.
type Adoptable interface {
	guard.Copier
	// CheckAdoption validates the binaries and the options. It opens no data.
	CheckAdoption(ctx context.Context, options map[string]string) error
	// PrepareAdopted starts the guard's data directory, which has no binlog, without networking. It
	// calls InstallSchema, and shuts the server down.
	PrepareAdopted(ctx context.Context, options map[string]string) error
	// PlainServer describes a server that neither replicates nor has the guard's settings.
	PlainServer(directory string) process.Spec
}

// Adopter is the guard.Copier and guard.Releaser of both products. With --adopt, it takes an existing
// database over instead of creating one. It reads no user table, and deletes no file of the database.
type Adopter struct {
	Adoptable
	place *Place
	// phase mirrors the file phaseFile.
	phase phase
}

// phase is the progress of a takeover. It is empty before the first change, and on a standby's volume.
type phase string

const (
	// movingIn means that the database may be in either directory, and has no Tripod schema.
	movingIn phase = "moving-in"
	// adopted means that the database is in the guard's directory, and that any binlog there is the guard's.
	adopted phase = "adopted"
	// movingOut means that only the move to the original directory remains.
	movingOut phase = "moving-out"

	phaseFile = "takeover-phase"
)

// NewAdopter wraps a product's copier.
func NewAdopter(p *Place, product Adoptable) (*Adopter, error) {
	text, err := nofollow.ReadFile(p.Volume.Path("tripod", phaseFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if p.Adopt != "" {
		p.useGuardAccount()
	}
	return &Adopter{Adoptable: product, place: p, phase: phase(text)}, nil
}

func (a *Adopter) enter(next phase) error {
	err := durable.WriteFile(a.place.Volume.Path("tripod", phaseFile), []byte(next), 0o600)
	if err == nil {
		a.phase = next
	}
	return err
}

func (a *Adopter) original(names ...string) string {
	return filepath.Join(append([]string{a.place.Adopt}, names...)...)
}

func (a *Adopter) layout() datadir.Layout {
	return datadir.Layout{Root: a.place.Volume.Path(), Original: a.original(), Data: a.place.Data(), Essential: []string{"ibdata1"}, Aside: asideDirectory}
}

// holdsOriginal is true if a volume that the guard has not formed holds the user's database.
func (a *Adopter) holdsOriginal() bool {
	return a.place.Adopt != "" && (a.phase != "" || Exists(a.original("ibdata1")) && !Exists(a.original(UnusedMarker)))
}

// Vacant is Place.Vacant, except that it accepts the database to take over.
func (a *Adopter) Vacant() error {
	if a.holdsOriginal() {
		return nil
	}
	return a.place.Vacant()
}

// Copy never replaces a database that is yet to be taken over.
func (a *Adopter) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	p := a.place
	var state guard.Memory
	if err := p.Volume.Load(&state); err != nil {
		return err
	}
	if !state.Formed && a.holdsOriginal() {
		return fmt.Errorf("cannot clone the primary, because %s already holds a database; nothing was changed. Give this standby an empty volume", p.Adopt)
	}
	donor, _, err := p.ConnectToSource(ctx, source.GetAddress())
	if err != nil {
		return err
	}
	if p.Apart { // a drill's guard has no --adopt flag
		var account server.Row
		if account, err = donor.Row(ctx, "SELECT 1 FROM mysql.user WHERE user = ?", guardUser); account != nil {
			p.useGuardAccount()
		}
	}
	err = errors.Join(err, p.inheritFixedOptions(ctx, donor))
	if donor.Close(); err != nil {
		return err
	}
	return a.Adoptable.Copy(ctx, source, epoch, keepAside)
}

// Form may be interrupted at any point and repeated.
func (a *Adopter) Form(ctx context.Context, s *agentv1.DatabaseSettings) error {
	if err := a.place.saveFixedOptions(s.GetOptions()[mycnf.Parameter]); err != nil {
		return err
	}
	if a.place.Adopt == "" {
		return a.Adoptable.Form(ctx, s)
	}
	switch a.phase {
	case movingOut:
		return errors.New("the database is being moved back to its original directory. Run the interrupted tripodctl command again")
	case "":
		if err := a.check(ctx, s.GetOptions()); err != nil {
			return fmt.Errorf("cannot take over the data directory %s: %w. Nothing was changed", a.original(), err)
		}
		if err := a.enter(movingIn); err != nil {
			return err
		}
		fallthrough
	case movingIn:
		if err := a.moveIn(ctx); err != nil {
			return err
		}
	}
	if err := errors.Join(a.createPlaceholders(), a.place.Own(a.place.Data())); err != nil {
		return err
	}
	if err := a.retireBinlog(ctx, a.place.Data(), guardBinlog); err != nil { // of an interrupted attempt
		return err
	}
	return a.PrepareAdopted(ctx, s.GetOptions())
}

func (a *Adopter) check(ctx context.Context, options map[string]string) error {
	l := a.layout()
	occupied, _ := os.ReadDir(l.Data)
	switch {
	case !strings.HasPrefix(l.Original+"/", l.Root+"/"):
		return fmt.Errorf("the directory must be on the database volume, which is mounted at %s", l.Root)
	case !Exists(a.original("ibdata1")) || !Exists(a.original("mysql")):
		return errors.New("the directory contains no database. List the cluster that has the database first in the Dataset's spec.members")
	case Exists(a.original("mysql.ibd")) != (a.place.Product == "MySQL"):
		return fmt.Errorf("the directory was not written by a supported version of %s. Check the image and the driver", a.place.Product)
	case l.Original != l.Data && len(occupied) > 0:
		return fmt.Errorf("tripod-guard must move the database into the directory %s, which is not empty. Move the files there elsewhere", l.Data)
	case holdsTables(a.original("tripod")), holdsTables(a.place.Volume.Path("run")):
		return errors.New("the database has a schema named tripod or run, and Tripod needs that name. Move its tables to another schema")
	case options[mycnf.Parameter] == "":
		return errors.New("the parameter my.cnf is missing. Check that the Dataset has it, and that the cluster's agent is up to date")
	}
	return a.CheckAdoption(ctx, options)
}

func holdsTables(directory string) bool {
	entries, _ := os.ReadDir(directory)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return slices.Contains([]string{".ibd", ".frm", ".sdi"}, filepath.Ext(e.Name()))
	})
}

// moveIn retires the binlog first, because its index may hold absolute paths.
func (a *Adopter) moveIn(ctx context.Context) error {
	if Exists(a.original("ibdata1")) {
		if err := a.retireBinlog(ctx, a.original(), a.place.AdoptBinlog); err != nil {
			return err
		}
	}
	if err := a.layout().MoveIn(); err != nil {
		return err
	}
	return a.enter(adopted)
}

// placeholders are links to a directory, which protect the volume if the original pod template
// returns. Without mysql, the official entrypoints would create an empty database, and Bitnami's
// would first delete all files. The other names make the server fail at startup.
var placeholders = []string{"mysql", "ibdata1", "aria_log_control"}

func (a *Adopter) createPlaceholders() error {
	if a.original() == a.place.Data() {
		return nil
	}
	for _, name := range placeholders {
		if err := os.Symlink(a.place.Volume.Path("run"), a.original(name)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return durable.SyncDir(a.original())
}

func (a *Adopter) removePlaceholders() (err error) {
	for _, name := range placeholders {
		if target, _ := os.Readlink(a.original(name)); target == a.place.Volume.Path("run") {
			err = errors.Join(err, os.Remove(a.original(name)))
		}
	}
	return err
}
