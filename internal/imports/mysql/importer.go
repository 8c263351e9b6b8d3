// Package mysql imports a MySQL database into a Dataset with mysqldump and a replication channel. DESIGN.md states the invariants.
package mysql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

const (
	fastPoll  = 10 * time.Millisecond
	startOver = "Run `tripodctl import abort`, and start again"

	// The command's main session on the target holds commandLock, and any other session that writes there holds workerLock.
	commandLock = "tripod_import"
	workerLock  = "tripod_import_worker"
)

// Importer runs the import commands for one Dataset. Each command may be interrupted at any point, and then repeated.
type Importer struct {
	// Primary returns the pod of the Dataset's current primary.
	Primary func(context.Context) (podexec.Pod, error)
	// Out receives progress and warnings.
	Out io.Writer
}

// record is the stored state of an import. It is a row on the target, so it fails over with the data.
type record struct {
	// Name is the lock that the command's main session holds on the source.
	Name     string         `json:"name"`
	Phase    workflow.Phase `json:"phase"`
	Source   Address        `json:"source"`
	Snapshot position       `json:"snapshot"`
	// OriginalCollation is that of the empty database that the import has replaced, if there was one.
	OriginalCollation string `json:"originalCollation,omitempty"`
	// LockedAccounts are the quoted accounts of the target that the import must unlock.
	LockedAccounts []string `json:"lockedAccounts,omitempty"`
	// VerifiedServers is the result of serverStarts at the last comparison, if that found no difference.
	VerifiedServers string        `json:"verifiedServers,omitempty"`
	DifferentTable  string        `json:"differentTable,omitempty"`
	Pause           time.Duration `json:"pause,omitempty"`
}

// blockerLock is held by the source session that blocks the clients, so that any command can find and end it.
func (r *record) blockerLock() string { return r.Name + "_blocker" }

// operation is one command's work on the import of one database.
type operation struct {
	record
	// others are the imports of other databases.
	others []record
	out    io.Writer
	pod    podexec.Pod
	// exclusive is true if the operation holds commandLock, and may therefore make changes.
	exclusive      bool
	source, target server
}

// open connects to the target and reads the record, whose phase is empty if there is no import. The caller closes the
// operation even after an error.
func (i Importer) open(ctx context.Context, database string, exclusive bool) (o *operation, err error) {
	o = &operation{out: i.Out, exclusive: exclusive, source: server{database: database}, target: server{database: database}}
	if o.pod, err = i.Primary(ctx); err != nil {
		return o, err
	}
	o.target.connect = func(ctx context.Context) (*session, error) {
		return openSession(ctx, o.pod, "the Dataset's primary", "target")
	}
	if o.target.session, err = o.target.connect(ctx); err != nil {
		return o, err
	}
	if exclusive {
		if err := o.target.acquire(ctx, commandLock); err != nil {
			return o, err
		}
		if err := o.target.terminate(ctx, lockHolder(workerLock)); err != nil {
			return o, err
		}
	}
	switch unavailable, err := o.target.isTrue(ctx, "@@read_only OR @@offline_mode"); {
	case err != nil:
		return o, err
	case unavailable:
		return o, errors.New("the Dataset's primary is starting, stopping or moving. Repeat the command when `tripodctl apps` shows it as ready")
	}
	return o, o.load(ctx)
}

func (o *operation) close() {
	o.source.close()
	o.target.close()
}

func (o *operation) load(ctx context.Context) error {
	if exists, err := o.target.isTrue(ctx, "SELECT 1 FROM information_schema.TABLES WHERE table_schema = 'tripod_import' AND table_name = 'imports'"); !exists {
		return err
	}
	states, err := o.target.column(ctx, "SELECT state FROM tripod_import.imports ORDER BY db")
	for _, state := range states {
		var r record
		if err := json.Unmarshal([]byte(state), &r); err != nil {
			return fmt.Errorf("cannot read the table tripod_import.imports: %w", err)
		}
		if r.Source.Database == o.target.database {
			o.record = r
		} else {
			o.others = append(o.others, r)
		}
	}
	return err
}

// save returns when the synchronous standby has the record. The revision makes MySQL log even an unchanged record.
func (o *operation) save(ctx context.Context, phase workflow.Phase) error {
	o.Phase = phase
	state, err := json.Marshal(o.record)
	if err != nil {
		return err
	}
	return o.target.exec(ctx, fmt.Sprintf("REPLACE INTO tripod_import.imports (db, state, revision) VALUES (%s, %s, uuid())",
		sqlquote.MySQLLiteral(o.target.database), sqlquote.MySQLLiteral(string(state))))
}

// Databases lists the databases that have an import.
func (i Importer) Databases(ctx context.Context) (names []string, err error) {
	o, err := i.open(ctx, "", false)
	defer o.close()
	for _, r := range o.others {
		names = append(names, r.Source.Database)
	}
	return names, err
}

// connectSource connects to the source. An exclusive operation also ends the sessions of earlier commands, and rolls back an interrupted cutover.
func (o *operation) connectSource(ctx context.Context) (err error) {
	o.source.connect = func(ctx context.Context) (*session, error) {
		return openSession(ctx, o.pod, "the source", append([]string{"source"}, o.Source.clientArguments()...)...)
	}
	if o.source.session, err = o.source.connect(ctx); isError(err, accessDenied) {
		return fmt.Errorf("%w. Check the key %s of the Dataset's credentials Secret. A change can take a minute to reach the pod", err, workflow.PasswordKey)
	}
	if err != nil || !o.exclusive {
		return err
	}
	if err := o.source.terminate(ctx, lockHolder(o.Name)+" UNION "+lockHolder(o.blockerLock())); err != nil {
		return err
	}
	if err := o.source.acquire(ctx, o.Name); err != nil || o.Phase != workflow.CuttingOver {
		return err
	}
	// The write proves that this server is still the primary, so no other replica has opened the target.
	if err := o.save(ctx, workflow.CuttingOver); err != nil {
		return err
	}
	return o.reopenSource(ctx)
}

// openBlocker opens a source session for a statement that blocks the clients. The statement waits about timeout for each lock.
func (o *operation) openBlocker(ctx context.Context, timeout time.Duration) (*session, error) {
	s, err := o.source.connect(ctx)
	if err == nil {
		err = s.acquire(ctx, o.blockerLock())
	}
	if err == nil {
		err = s.exec(ctx, fmt.Sprintf("SET lock_wait_timeout = ceil(%f)", timeout.Seconds()))
	}
	if err != nil {
		s.close()
	}
	return s, err
}

// workerPrelude is the first SQL of an additional session that writes to the target. It fails if the command has lost its
// lock, because a process in the pod can outlive the command.
func (o *operation) workerPrelude() string {
	return fmt.Sprintf("%s;\nSET autocommit = IF(GET_LOCK('%s', 10) AND IS_USED_LOCK('%s') = %s, 'ON', 'the import command has ended')",
		sessionSettings, workerLock, commandLock, o.target.id)
}

// dump pipes mysqldump from the source into the target.
func (o *operation) dump(ctx context.Context, log *scriptLog) error {
	arguments := append([]string{"copy", o.workerPrelude(), o.target.database}, o.Source.clientArguments()...)
	arguments = append(arguments, "--single-transaction", "--set-gtid-purged=OFF", "--no-tablespaces", "--column-statistics=0", "--hex-blob",
		"--skip-add-locks", "--skip-disable-keys", "--skip-comments", "--default-character-set=utf8mb4", "--max-allowed-packet=1G")
	return runScript(ctx, o.pod, log, append(arguments, "--routines", "--triggers", "--events", "--verbose")...)
}

func (o *operation) printf(format string, values ...any) { fmt.Fprintf(o.out, format+"\n", values...) }

func (o *operation) forWorkflow() workflow.Import {
	return workflow.Import{
		Database: o.target.database, Phase: &o.Phase, Pause: &o.Pause, Save: o.save, ConnectSource: o.connectSource,
		ReopenStatement: o.source.openStatement(), Printf: o.printf,
	}
}
