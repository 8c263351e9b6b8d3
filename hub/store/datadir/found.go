package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"tripod.dev/tripod/hub/api/backup"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/kernel"
	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/logbridge"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/durable"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Founding begins a new incarnation of the hub with one member, offline: out of
// what a survivor holds when the majority is lost (Recover), or out of a backup
// (Restore); docs/safety.md#loss-of-quorum. It works on a copy beside the data directory
// and puts that in place last, so it can be cut short and repeated.
type Founding struct {
	// Config of the member; its own entry in Members says where it is found.
	Config settings.Config
	// Backup is the file to restore; empty for a recovery.
	Backup string
	// Lost are the members to give up, for a recovery: all others.
	Lost []string
	// Incarnation to begin; 0 is the next one.
	Incarnation uint64
}

// base is a copy of the state to begin from.
type base struct {
	config  settings.Config // of the copy
	disk    *Dir
	machine *fsm.Machine
	// last is the last entry in the state; term is a new one.
	last, term uint64
	others     []string
	backup     backup.Facts
	// installed: what is at the copy's place may be the old data.
	installed bool
}

// Draft writes the statement that two operators must sign, and changes nothing.
func (f Founding) Draft() ([]byte, error) {
	b, err := f.open()
	if err != nil {
		return nil, err
	}
	defer b.discard()
	drafted, err := f.statement(b)
	if err != nil {
		return nil, err
	}
	return drafted.Encode()
}

// Carry begins the incarnation of the statement. It refuses a statement that is
// not about the data as it is now, and one that two operators have not signed;
// a restored hub whose backup knows fewer than two operators needs no signature.
func (f Founding) Carry(text []byte, signatures []statement.Signature) error {
	stated, err := statement.Decode(text)
	if err != nil {
		return err
	}
	f.Incarnation = stated.Incarnation
	b, err := f.open()
	if err != nil {
		return err
	}
	defer b.discard()
	drafted, err := f.statement(b)
	if err != nil {
		return err
	}
	expected, err := drafted.Encode()
	if err != nil {
		return err
	}
	if string(expected) != string(text) {
		return fmt.Errorf("the signed recovery statement does not match this data. Print the statement again and have it signed again. "+
			"The statement says:\n%sThe data says:\n%s", text, expected)
	}
	if err := f.authorize(b, text, signatures); err != nil {
		return err
	}
	if err := b.begin(f.restores(), drafted, text, signatures); err != nil {
		return err
	}
	return b.install(f.Config.DataDir)
}

// RecoverFromRegionLoss is Carry for the statement that a region is lost. It does nothing if the incarnation that the
// statement names has already ended, so a statement works once.
func (f Founding) RecoverFromRegionLoss(loss *v1alpha1.RegionLoss, signatures []statement.Signature) error {
	b, err := f.open()
	if err != nil {
		return err
	}
	defer b.discard()
	next, err := f.statement(b)
	if err != nil || next.Incarnation > uint64(loss.Incarnation)+1 {
		return err
	}
	signers, err := statement.RegionSigners(loss, signatures, b.machine.Operators())
	switch {
	case err != nil:
		return err
	case len(signers) < statement.Required:
		return fmt.Errorf("the statement has only %d of %d signatures", len(signers), statement.Required)
	case next.Hub != loss.Hub || next.Member != loss.Member || next.Incarnation != uint64(loss.Incarnation)+1:
		return fmt.Errorf("the statement is for member %s of hub %s in generation %d, and does not match this data", loss.Member, loss.Hub, loss.Incarnation)
	}
	if err := b.begin(false, next, statement.EncodeRegion(loss), signatures); err != nil {
		return err
	}
	return b.install(f.Config.DataDir)
}

func (f Founding) restores() bool { return f.Backup != "" }

func (f Founding) authorize(b *base, text []byte, signatures []statement.Signature) error {
	keys := b.machine.Operators()
	if len(keys) < statement.Required {
		if f.restores() {
			return nil // it comes up sealed, and a person approves
		}
		return fmt.Errorf(
			"too few operators have registered a signing key to authorize a recovery (%d registered, %d required). Instead, "+
				"run `tripod-hub backup` and then `tripod-hub restore`. The restored hub is read-only until you approve it",
			len(keys), statement.Required)
	}
	_, err := statement.Verify(text, signatures, keys)
	return err
}

func (f Founding) statement(b *base) (statement.Statement, error) {
	s := statement.Statement{
		Action: statement.Recover, Hub: fmt.Sprintf("%x", b.machine.ClusterID.Load()),
		Incarnation: f.Incarnation, Member: f.Config.Name, Lost: b.others,
		LastIndex: b.last, Revision: b.machine.KV.Rev(),
	}
	present := b.machine.Incarnation.Load()
	if s.Incarnation == 0 {
		s.Incarnation = present + 1
	}
	if s.Incarnation <= present {
		return s, fmt.Errorf("--incarnation %d is too low. Pass a number above %d, the current hub generation (a counter that every recovery increases)",
			s.Incarnation, present)
	}
	if f.restores() {
		s.Action, s.Backup = statement.Restore, b.backup.SHA256
		return s, nil
	}
	lost := slices.Clone(f.Lost)
	slices.Sort(lost)
	if f.Lost != nil && !slices.Equal(lost, b.others) {
		return s, fmt.Errorf(
			"--lost must list all other members of this hub, %v, but it lists %v. Stop any of those members that are still running, "+
				"and add them as new members after the recovery",
			b.others, lost)
	}
	return s, nil
}

// open makes the copy.
func (f Founding) open() (_ *base, err error) {
	f.Config = f.Config.WithDefaults()
	if err := f.Config.Validate(); err != nil {
		return nil, err
	}
	copied := f.Config
	copied.DataDir = f.Config.DataDir + ".founding"
	if err := os.RemoveAll(copied.DataDir); err != nil { // of an earlier attempt
		return nil, fmt.Errorf("cannot remove the files of an earlier recovery attempt: %w", err)
	}
	if err := os.MkdirAll(copied.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the working directory for the recovery: %w", err)
	}
	b := &base{config: copied}
	defer func() {
		if err != nil {
			b.discard()
		}
	}()
	if f.restores() {
		err = b.fromBackup(f.Backup, f.Config.DataDir)
	} else {
		err = b.fromSurvivor(f.Config)
	}
	return b, err
}

// fromBackup takes the database out of a backup.
func (b *base) fromBackup(file, dataDir string) (err error) {
	if entries, err := os.ReadDir(dataDir); err == nil && len(entries) > 0 {
		return fmt.Errorf("directory %s already contains a hub member's data, which a restore never overwrites. Stop the member and move the directory away",
			dataDir)
	}
	if b.backup, err = backup.Verify(file); err != nil {
		return err
	}
	path := filepath.Join(b.config.DataDir, "db")
	if err := backup.Extract(file, b.backup, path); err != nil {
		return err
	}
	if err := fsm.JumpAhead(path); err != nil {
		return fmt.Errorf("cannot increase the revision of the restored database: %w", err)
	}
	if err := b.openCopy(); err != nil {
		return err
	}
	b.last, b.term = b.backup.Index, b.backup.Term+1
	b.others = b.recorded()
	return nil
}

// fromSurvivor copies the database of a stopped member and applies all that its
// log holds, committed or not: of what was acknowledged nothing that reached this
// member may be missing.
func (b *base) fromSurvivor(config settings.Config) (err error) {
	if _, err := os.Stat(filepath.Join(config.DataDir, "db")); err != nil {
		return fmt.Errorf("directory %s contains no hub data (%w). Run the recovery on a hub member that survived", config.DataDir, err)
	}
	newer, err := RecallBehind(config.DataDir)
	if err != nil {
		return err
	}
	if newer != 0 {
		return fmt.Errorf("%w (directory %s predates hub generation %d). Run the recovery on a member of the newer hub, "+
			"or empty the directory and add this member again with tripodctl hub add", storeerr.ErrLeftBehind, config.DataDir, newer)
	}
	if now, err := admission.Read(config.DataDir); err != nil || now != nil && now.Stage == admission.Discarded {
		return errors.Join(err,
			fmt.Errorf("the data in %s is obsolete because the hub continued without this member. Run `tripod-hub recover` on another member", config.DataDir))
	}
	old, err := Open(config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	if err := copyFile(filepath.Join(config.DataDir, "db"), filepath.Join(b.config.DataDir, "db")); err != nil {
		return err
	}
	if err := b.openCopy(); err != nil {
		return err
	}
	if err := old.Reconcile(b.machine); err != nil {
		return err
	}
	if b.last, err = old.Replay(b.machine); err != nil {
		return err
	}
	term, err := old.Log.GetUint64([]byte("CurrentTerm"))
	if err != nil {
		return fmt.Errorf("cannot read the Raft term: %w", err)
	}
	b.term = term + 1
	b.others, err = old.others(config)
	return err
}

func (b *base) openCopy() (err error) {
	if b.disk, err = Open(b.config); err != nil {
		return err
	}
	b.machine, err = fsm.Open(b.config, fsm.NewMetrics())
	return err
}

// recorded are the names in the address book but this member's.
func (b *base) recorded() []string {
	names := []string{}
	for _, r := range (&fsm.Book{Machine: b.machine}).Records() {
		if r.GetName() != b.config.Name {
			names = append(names, r.GetName())
		}
	}
	slices.Sort(names)
	return names
}

// Replay applies the rest of the log, committed or not, and returns its end. Raft must not be running.
func (d *Dir) Replay(m *fsm.Machine) (last uint64, err error) {
	first, err1 := d.Log.FirstIndex()
	last, err2 := d.Log.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return 0, fmt.Errorf("cannot read the Raft log: %w", err)
	}
	for index := max(first, m.Applied.Load()+1); index <= last; index++ {
		var entry raft.Log
		if err := d.Log.GetLog(index, &entry); err != nil {
			return 0, fmt.Errorf("cannot read entry %d of the Raft log: %w", index, err)
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		m.Apply(&entry)
		if m.Halted.Load() {
			return 0, <-m.HaltErr
		}
	}
	return max(last, m.Applied.Load()), nil
}

// others are the members of the Raft configuration but this one.
func (d *Dir) others(config settings.Config) ([]string, error) {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(config.Name)
	c.NoSnapshotRestoreOnStart = true
	c.Logger = logbridge.RaftLogTo(config.Logger)
	_, transport := raft.NewInmemTransport("")
	configuration, err := raft.GetConfiguration(c, nobody{}, d.Log, d.Log, d.snapshots, transport)
	if err != nil {
		return nil, fmt.Errorf("cannot read the members from the Raft log: %w", err)
	}
	names := []string{}
	for _, server := range configuration.Servers {
		if string(server.ID) != config.Name {
			names = append(names, string(server.ID))
		}
	}
	slices.Sort(names)
	return names, nil
}

// nobody is a state machine to which nothing is applied.
type nobody struct{}

func (nobody) Apply(*raft.Log) any { return nil }
func (nobody) Snapshot() (raft.FSMSnapshot, error) {
	return nil, errors.New("internal error: a Raft snapshot was requested while the hub recovery was only reading the member list. Report this as a bug")
}
func (nobody) Restore(io.ReadCloser) error { return nil }

// begin appends to the state what makes it a new hub's, and makes a snapshot of
// it whose configuration is this member alone.
func (b *base) begin(sealed bool, s statement.Statement, text []byte, signatures []statement.Signature) error {
	record := &raftlogv1.IncarnationRecord{Incarnation: s.Incarnation, Statement: text}
	for _, sig := range signatures {
		record.Signatures = append(record.Signatures, &raftlogv1.OperatorSignature{Operator: sig.Operator, Value: sig.Value})
	}
	self, _ := b.config.Member(b.config.Name)
	ops := []commandset.Op{
		commandset.StartIncarnation(&raftlogv1.StartIncarnation{Incarnation: s.Incarnation, Reason: string(text)}),
		commandset.PutRecord(commandset.IncarnationKeyOf(s.Incarnation), record),
		commandset.PutRecord(commandset.MembersPrefix+self.Name, fsm.RecordOf(self, "")),
	}
	for _, name := range b.recorded() {
		ops = append(ops, commandset.DropRecord(commandset.MembersPrefix+name))
	}
	if sealed {
		ops = append(ops, commandset.PutRecord(commandset.SealKey, &raftlogv1.Seal{Incarnation: s.Incarnation}))
	}
	for _, op := range ops {
		data, err := commandset.EncodeOp(op)
		if err != nil {
			return err
		}
		b.last++
		result, ok := b.machine.Apply(&raft.Log{Index: b.last, Term: b.term, Type: raft.LogCommand, Data: data}).(*fsm.Result)
		if !ok || result == nil {
			return errors.New("the hub's recovery failed, because the database has stopped applying Raft entries. See the log for the cause")
		}
		if result.Err != nil {
			return fmt.Errorf("cannot record the new hub generation %d: %w", s.Incarnation, result.Err)
		}
	}
	return b.snapshot(self)
}

func (b *base) snapshot(self settings.Member) error {
	_, transport := raft.NewInmemTransport("")
	alone := raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: raft.ServerID(self.Name), Address: raft.ServerAddress(self.RaftAddress),
	}}}
	sink, err := b.disk.snapshots.Create(raft.SnapshotVersionMax, b.last, b.term, alone, b.last, transport)
	if err != nil {
		return fmt.Errorf("cannot create the first snapshot: %w", err)
	}
	state, err := b.machine.Snapshot()
	if err != nil {
		return fmt.Errorf("cannot create the first snapshot: %w", err)
	}
	defer state.Release()
	if err := state.Persist(sink); err != nil {
		return fmt.Errorf("cannot create the first snapshot: %w", err)
	}
	if err := b.disk.Log.SetUint64([]byte("CurrentTerm"), b.term); err != nil {
		return fmt.Errorf("cannot write the Raft term: %w", err)
	}
	return nil
}

// install puts the copy in the place of the data directory, whose content is
// kept beside it.
func (b *base) install(dataDir string) error {
	incarnation := b.machine.Incarnation.Load()
	if err := b.close(); err != nil {
		return err
	}
	b.installed = true
	if _, err := os.Stat(dataDir); errors.Is(err, os.ErrNotExist) {
		return durable.Rename(b.config.DataDir, dataDir)
	}
	kept := keptDir(dataDir, incarnation)
	// In one step where the file system can, so that there is no moment without a
	// data directory.
	if err := kernel.Exchange(b.config.DataDir, dataDir); err == nil {
		return durable.Rename(b.config.DataDir, kept)
	}
	if err := os.Rename(dataDir, kept); err != nil {
		return fmt.Errorf("cannot keep the old data: %w", err)
	}
	return durable.Rename(b.config.DataDir, dataDir)
}

func (b *base) close() error {
	var errs []error
	if b.machine != nil {
		errs = append(errs, b.machine.Close())
		b.machine = nil
	}
	if b.disk != nil {
		errs = append(errs, b.disk.Close())
		b.disk = nil
	}
	return errors.Join(errs...)
}

// discard removes the copy, unless it was put in place.
func (b *base) discard() {
	if err := b.close(); err != nil {
		b.config.Logger.Warn("cannot close the temporary copy of the hub's database", "error", err)
	}
	if !b.installed {
		_ = os.RemoveAll(b.config.DataDir) // the next attempt removes it too
	}
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return fmt.Errorf("cannot copy the database: %w", err)
	}
	defer func() { _ = in.Close() }() // only read
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("cannot copy the database: %w", err)
	}
	_, err = io.Copy(out, in)
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("cannot copy the database: %w", err)
	}
	return nil
}

// BackUp copies the database of a member that does not run to file, which must
// not exist.
func BackUp(dataDir, file string) (err error) {
	lock, err := lockDir(dataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return copyFile(filepath.Join(dataDir, "db"), file)
}
