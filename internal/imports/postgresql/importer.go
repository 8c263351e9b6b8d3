// Package postgresql imports a PostgreSQL database into a Dataset with logical replication. ../DESIGN.md states the invariants.
package postgresql

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
)

const (
	maintenanceDatabase = "postgres"
	// fastPoll is for waits during which writes may be paused.
	fastPoll = 10 * time.Millisecond
	slowPoll = 250 * time.Millisecond
	// lockNotAvailable is the SQLSTATE of a lock timeout.
	lockNotAvailable = "55P03"
)

//go:embed sql
var sqlFiles embed.FS

// sql concatenates embedded files.
func sql(names ...string) string {
	var text strings.Builder
	for _, name := range names {
		content, err := sqlFiles.ReadFile("sql/" + name + ".sql")
		if err != nil {
			panic(err)
		}
		text.Write(content)
	}
	return text.String()
}

// Importer runs the import commands for one Dataset. Each command may be interrupted at any point, and then repeated.
type Importer struct {
	// Primary returns the pod of the Dataset's current primary.
	Primary func(context.Context) (podexec.Pod, error)
	// Out receives progress and warnings.
	Out io.Writer
}

// operation is one command's work on the import of one database. Its sessions have the psql variable database, and all
// except target.admin also have import and source.
type operation struct {
	record
	database string
	out      io.Writer
	pod      podexec.Pod
	// exclusive is true if the operation holds the import's lock, and may therefore make changes.
	exclusive bool
	source    source
	target    target
}

// open connects to the target and reads the record, whose phase is empty if there is no import. The caller closes the
// operation even after an error.
func (i Importer) open(ctx context.Context, database string, exclusive bool) (o *operation, err error) {
	o = &operation{database: database, out: i.Out, exclusive: exclusive}
	if o.pod, err = i.Primary(ctx); err != nil {
		return o, err
	}
	o.target.admin = psql.Open(ctx, o.pod, "the Dataset's primary", "target_session_attrs=primary dbname="+maintenanceDatabase, "database="+database)
	if err := configure(ctx, o.target.admin, sql("target_session")); err != nil {
		return o, err
	}
	if exclusive {
		if err := o.target.lock(ctx); err != nil {
			return o, err
		}
	}
	records, err := loadRecords(ctx, o.target.admin)
	for _, r := range records {
		if r.Source.Database() == database {
			o.record = r
		}
	}
	return o, err
}

// Databases lists the databases that have an import.
func (i Importer) Databases(ctx context.Context) (names []string, err error) {
	o, err := i.open(ctx, "", false)
	defer o.close()
	if err != nil {
		return nil, err
	}
	records, err := loadRecords(ctx, o.target.admin)
	for _, r := range records {
		names = append(names, r.Source.Database())
	}
	return names, err
}

func (o *operation) close() {
	for _, s := range []*psql.Session{o.source.db, o.source.admin, o.target.db, o.target.admin} {
		s.Close()
	}
}

func configure(ctx context.Context, s *psql.Session, more ...string) error {
	return s.Exec(ctx, append([]string{"SET ROLE NONE", "SET search_path = pg_catalog, pg_temp", sql("session")}, more...)...)
}

func (o *operation) session(ctx context.Context, name, conninfo string) *psql.Session {
	return psql.Open(ctx, o.pod, name, conninfo, "database="+o.database, "import="+o.Name, "source="+o.Source.connectTo(o.database))
}

func (o *operation) sourceSession(ctx context.Context, database string) (*psql.Session, error) {
	application := o.Name + "_status"
	if o.exclusive {
		application = o.Name + "_command"
	}
	s := o.session(ctx, "the source", o.Source.connectTo(database)+" application_name="+application)
	err := configure(ctx, s)
	if err == nil {
		return s, nil
	}
	s.Close()
	if strings.Contains(err.Error(), "password") {
		err = fmt.Errorf("%w. Check the key %s of the Dataset's credentials Secret. A change can take a minute to reach the pod", err, workflow.PasswordKey)
	}
	return nil, err
}

func (o *operation) connectTarget(ctx context.Context) error {
	o.target.db.Close()
	o.target.db = o.session(ctx, "the Dataset's primary", conninfo(map[string]string{"dbname": o.database}))
	return configure(ctx, o.target.db, sql("target_session"))
}

// connectSource connects to the source, and omits its closed database after a cutover. An exclusive operation first
// terminates the sessions of earlier commands, and rolls back an interrupted cutover.
func (o *operation) connectSource(ctx context.Context) (err error) {
	if o.source.admin, err = o.sourceSession(ctx, maintenanceDatabase); err != nil {
		return err
	}
	if o.exclusive {
		if err := o.source.terminate(ctx, "application_name = :'import' || '_command'"); err != nil {
			return err
		}
	}
	if o.exclusive && o.Phase == workflow.CuttingOver {
		// The write proves that this server is still the primary, so no other replica has opened the target.
		if err := o.save(ctx, workflow.CuttingOver); err != nil {
			return err
		}
		if err := o.reopenSource(ctx); err != nil {
			return err
		}
	}
	if !o.Phase.TargetIsOpen() {
		o.source.db, err = o.sourceSession(ctx, o.database)
	}
	return err
}

func (o *operation) printf(format string, values ...any) { fmt.Fprintf(o.out, format+"\n", values...) }

// await repeats a query until it returns true.
func await(ctx context.Context, s *psql.Session, goal, query string) error {
	return workflow.Poll(ctx, fastPoll, goal, func() (bool, error) { return psql.Value[bool](ctx, s, query) })
}

// sqlState is empty unless the server has reported the error.
func sqlState(err error) string {
	if e, ok := errors.AsType[*psql.Error](err); ok {
		return e.Code
	}
	return ""
}

func (o *operation) forWorkflow() workflow.Import {
	return workflow.Import{
		Database: o.database, Phase: &o.Phase, Pause: &o.Pause, ConnectSource: o.connectSource, ReopenStatement: reopenStatement(o.database), Printf: o.printf,
		Save: func(ctx context.Context, phase workflow.Phase) error { return o.save(ctx, phase) },
	}
}
