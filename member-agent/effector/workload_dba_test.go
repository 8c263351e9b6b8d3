package effector_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/workload"
)

// dbaDialect is how one database is administered.
type dbaDialect struct {
	// sessionSettings shield the test's own sessions from settings. Tripod has to shield its sessions itself.
	sessionSettings map[string]string
	// Each of these lists has alternatives, and a semicolon separates the statements of one alternative.
	settings, stopReplication, primaryMaintenance, replicaMaintenance []string
	// beginSnapshot starts a transaction that keeps its snapshot.
	beginSnapshot string
	// killStatement selects a statement that cancels a hanging commit.
	killStatement string
	// checkpoint and resumeApply are empty for a database that has no such statement.
	checkpoint, resumeApply string
	// dump writes the given tables, or the whole database, to standard output. restore reads such a dump from standard input.
	dump    func(ctx context.Context, server string, tables ...string) *exec.Cmd
	restore func(ctx context.Context, server string) *exec.Cmd
	// attachReplica returns when a replica that Tripod does not manage has connected to the primary.
	attachReplica func() (stop func())
}

// dba administers the servers of a workloadRig without telling Tripod. It is also the operator who runs the commands that Tripod names.
type dba struct {
	*workloadRig
	dbaDialect
	// cleanups end the activities of this round.
	cleanups []func()
	// interruptedReplication is true if an activity of this round may have disconnected the standby.
	interruptedReplication bool
	// blockedApplier is true if an activity of this round holds locks on the standby.
	blockedApplier bool
	// restored has the rows of restoredTable after the last restore.
	restored []string
	// lossApproved is true from an approval until the next verification.
	lossApproved bool
}

const (
	restoredTable = "restored_bulk"
	// dbaStatementTimeout is how long the DBA waits for a statement that another activity blocks.
	dbaStatementTimeout = 10 * time.Second
)

// dbaActivitiesByName run under load. Sessions, locks and extra replicas stay through the next fault, and settings stay for good.
var dbaActivitiesByName = map[string]func(*dba){
	"restore":             (*dba).restoreDump,
	"backup":              (*dba).startBackup,
	"batch-job":           (*dba).startBatchJob,
	"killed-commits":      (*dba).startKillingCommits,
	"long-readers":        (*dba).startLongReaders,
	"paused-apply":        (*dba).pauseStandby,
	"extra-replica":       func(d *dba) { d.cleanups = append(d.cleanups, d.attachReplica()) },
	"primary-settings":    func(d *dba) { d.runSome(d.primary, d.settings, 5) },
	"standby-settings":    func(d *dba) { d.runSome(d.standby, d.settings, 5) },
	"primary-maintenance": func(d *dba) { d.runSome(d.primary, d.primaryMaintenance, 3) },
	"standby-maintenance": func(d *dba) { d.interruptedReplication = true; d.runSome(d.standby, d.replicaMaintenance, 1) },
	"stopped-standby":     func(d *dba) { d.interruptedReplication = true; d.runSome(d.standby, d.stopReplication, 1) },
	"stopped-replica":     func(d *dba) { d.runSome(asynchronousReplica, d.stopReplication, 1) },
}

func newDBA(r *workloadRig) *dba {
	d := &dba{workloadRig: r}
	if r.family.dialect == workload.PostgreSQL {
		d.dbaDialect = postgresqlDBADialect(d)
	} else {
		d.dbaDialect = semisyncDBADialect(d)
	}
	maps.Copy(r.family.sessionSettings, d.sessionSettings)
	d.execute(r.primary, "CREATE TABLE batch_job (id int)")
	r.t.Cleanup(d.end)
	return d
}

// begin starts the activities. The fault follows the last one either at once, or after more writes.
func (d *dba) begin(activities []string) {
	if d.run.Ended() {
		d.t.Fatal("the clients were disconnected before any activity or fault")
	}
	d.interruptedReplication, d.blockedApplier = false, false
	for i, name := range activities {
		start, known := dbaActivitiesByName[name]
		if !known {
			d.t.Fatalf("there is no activity %q", name)
		}
		d.t.Logf("the DBA begins %s", name)
		if start(d); i < len(activities)-1 || d.random.IntN(2) == 0 {
			d.writeMore(d.load.Cycle() / 2)
		}
	}
}

func (d *dba) end() {
	for _, cleanup := range d.cleanups {
		cleanup()
	}
	d.cleanups = nil
}

// mayAbortSwitchover is true if the standby may not catch up. MySQL's standby must apply every transaction, and the others need only receive it.
func (d *dba) mayAbortSwitchover() bool {
	return d.interruptedReplication || d.blockedApplier && d.driver == "mysql"
}

// openSession runs statements in a new session, and repeats them after an error, because the server may be restarting.
// It gives up on statements that are blocked.
func (d *dba) openSession(server string, statements ...string) (closeSession func()) {
	d.poll(fmt.Sprintf("%s runs %.100q", server, statements), func() error {
		if d.run != nil && d.run.Ended() && strings.Contains(d.observed(d.standby).GetWaits(), completeXAAdvice) {
			d.awaitReplication() // The restarted primary refuses writes until then.
		}
		ctx, cancel := context.WithTimeout(d.t.Context(), dbaStatementTimeout)
		defer cancel()
		db := d.family.admin(server)
		closeSession = func() { db.Close() }
		conn, err := db.Conn(ctx)
		if err != nil {
			return errors.Join(err, db.Close())
		}
		closeSession = func() { conn.Close(); db.Close() }
		for _, statement := range statements {
			if _, err = conn.ExecContext(ctx, statement); err != nil && ctx.Err() != nil {
				d.t.Logf("the DBA gives up on %s in %s, because it is blocked", statement, server)
				return nil
			} else if err != nil {
				closeSession()
				return err
			}
		}
		return nil
	})
	return closeSession
}

func (d *dba) execute(server string, statements ...string) { d.openSession(server, statements...)() }

// hold leaves the session open until the fault is over.
func (d *dba) hold(server string, statements ...string) {
	d.cleanups = append(d.cleanups, d.openSession(server, statements...))
}

func (d *dba) runSome(server string, alternatives []string, count int) {
	for _, statements := range shuffled(d.random, alternatives)[:count] {
		d.t.Logf("%s: %s", server, statements)
		d.execute(server, strings.Split(statements, "; ")...)
	}
}

// startLongReaders blocks the replicas' appliers at the next DDL. On the primary it reads a table that no client alters.
func (d *dba) startLongReaders() {
	d.blockedApplier = true
	d.hold(d.primary, d.beginSnapshot, "SELECT count(*) FROM c0_bulk")
	for _, server := range []string{d.standby, asynchronousReplica} {
		d.hold(server, d.beginSnapshot, "SELECT count(*) FROM c0_accounts", "SELECT count(*) FROM c1_bulk")
	}
}

// startBatchJob leaves a transaction with 100 savepoints open. The checkpoints make a restarted standby begin its recovery inside that transaction.
func (d *dba) startBatchJob() {
	statements := []string{"BEGIN"}
	for i := range 100 {
		statements = append(statements, fmt.Sprint("SAVEPOINT s", i), fmt.Sprintf("INSERT INTO batch_job VALUES (%d)", i))
	}
	d.hold(d.primary, statements...)
	if d.checkpoint != "" {
		d.execute(d.primary, d.checkpoint)
		d.writeMore(d.load.Cycle() / 2)
		d.execute(d.standby, d.checkpoint)
	}
}

func (d *dba) pauseStandby() {
	standby := d.standby
	d.blockedApplier = true
	d.hold(standby, d.family.pauseApply)
	d.cleanups = append(d.cleanups, func() {
		if d.resumeApply != "" && !d.t.Failed() {
			d.execute(standby, d.resumeApply)
		}
	})
}

// repeat runs a step in the background until the next cleanup.
func (d *dba) repeat(interval time.Duration, step func(context.Context)) {
	ctx, cancel := context.WithCancel(d.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			step(ctx)
		}
	}()
	d.cleanups = append(d.cleanups, func() { cancel(); <-done })
}

// startBackup dumps a replica in a loop. DDL and faults make some of the dumps fail.
func (d *dba) startBackup() {
	server := shuffled(d.random, []string{d.standby, asynchronousReplica})[0]
	d.repeat(time.Second, func(ctx context.Context) { _ = d.dump(ctx, server).Run() })
}

// startKillingCommits cancels the commits that hang, as a tool against long statements does.
func (d *dba) startKillingCommits() {
	db := d.family.admin(d.primary)
	d.repeat(50*time.Millisecond, func(ctx context.Context) {
		var kill string
		if db.QueryRowContext(ctx, d.killStatement).Scan(&kill) == nil {
			_, _ = db.ExecContext(ctx, kill) // The session or the server may have ended.
		}
	})
	d.cleanups = append(d.cleanups, func() { db.Close() })
}

// restoreDump dumps a client's table, and restores it under another name.
func (d *dba) restoreDump() {
	d.poll("a dump is restored", func() error {
		ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
		defer cancel()
		var stderr strings.Builder
		dump, restore := d.dump(ctx, d.primary, "c0_bulk"), d.restore(ctx, d.primary)
		dump.Stderr, restore.Stderr = &stderr, &stderr
		script, err := dump.Output()
		if err == nil {
			restore.Stdin = strings.NewReader(strings.ReplaceAll(string(script), "c0_bulk", restoredTable))
			err = restore.Run()
		}
		if err != nil {
			return fmt.Errorf("%w: %s", err, &stderr)
		}
		db := d.family.admin(d.primary)
		defer db.Close()
		if d.restored, err = workload.ReadTable(ctx, d.family.dialect, db, restoredTable); err == nil && len(d.restored) == 0 {
			return errors.New("the restored table is empty")
		}
		return err
	})
}

func (d *dba) renewPreparedTransactions() {
	db := d.family.client(d.primary)
	defer db.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), *workloadTimeout)
	defer cancel()
	d.poll(d.primary+" accepts clients", func() error { _, err := db.ExecContext(ctx, "SELECT 1"); return err })
	must(d.t, d.load.RenewPrepared(ctx, db))
}

// blockingFile matches the files that a refused promotion tells the operator to delete.
var blockingFile = regexp.MustCompile(`/\S+/tripod\.(lost-transactions|unlogged-transactions|unflushed-transactions|promotion-blocked)`)

// approveLossIfAsked follows the instructions of a refused promotion.
func (d *dba) approveLossIfAsked(server, refusal string) {
	file := blockingFile.FindString(refusal)
	if file == "" || os.Remove(file) != nil {
		return
	}
	d.t.Logf("approving a data loss in %s: %s", server, refusal)
	d.lossApproved, d.mayDiverge = true, true
	if strings.HasSuffix(file, "promotion-blocked") {
		d.powerCycle(server)
	}
}

// verify checks the clients' operations and the restored table.
func (d *dba) verify(primary *workload.Contents) error {
	if d.lossApproved {
		lost, err := d.load.VerifyAfterLoss(primary)
		d.t.Logf("%d acknowledged operations were lost after the approval", lost)
		d.lossApproved, d.restored = false, primary.Rows[restoredTable]
		return err
	}
	err := d.load.Verify(primary)
	for _, difference := range workload.DiffRows(restoredTable, d.restored, primary.Rows[restoredTable]) {
		err = errors.Join(err, errors.New(difference))
	}
	return err
}

// awaitProtection returns when commits wait for the standby, and its guard would promote it.
func (d *dba) awaitProtection() {
	d.eventually("the dataset is protected", func() bool {
		standby := d.observed(d.standby)
		return slices.Equal(d.observed(d.primary).GetAcknowledges(), []string{d.standby}) && !blocksPromotion(standby) &&
			!reportsProblem(standby, "MissingTransactions")
	})
}

func reportsProblem(o *agentv1.DatasetObservation, check string) bool {
	return slices.ContainsFunc(o.GetChecks(), func(c *agentv1.CopyCheck) bool { return c.GetName() == check && c.GetProblem() != "" })
}

// detectsPlantedLosses removes a prepared transaction and the restored rows from what it has read. The verification must name both.
func (d *dba) detectsPlantedLosses() {
	contents, err := d.read(d.primary)
	must(d.t, err)
	keys := slices.Sorted(maps.Keys(contents.Objects))
	i := slices.IndexFunc(keys, func(key string) bool { return strings.HasPrefix(key, "prepared ") })
	if i < 0 {
		d.t.Fatal("the primary has no prepared transaction")
	}
	delete(contents.Objects, keys[i])
	delete(contents.Rows, restoredTable)
	report := fmt.Sprint(d.verify(contents))
	if !strings.Contains(report, keys[i]) || len(d.restored) > 0 && !strings.Contains(report, restoredTable) {
		d.t.Errorf("the verification does not name %s and %s: %s", keys[i], restoredTable, report)
	}
}
