package effector_test

import (
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestMariaDBTakesItsStandbyBackAfterAnInterruptedChange(t *testing.T) {
	beyondCI(t)
	formedMariaDBs(t, "south-1").interruptStandbyChange("south-1")
}

func TestMySQLTakesItsStandbyBackAfterAnInterruptedChange(t *testing.T) {
	newMySQLs(t, "north-1", "north-2").form().interruptStandbyChange()
}

// interruptStandbyChange ends a change to other standbys when north-2 has lost its account, but is still listed.
func (f *mariadbs) interruptStandbyChange(standbys ...string) {
	t := f.t
	lock, err := f.root("north-1").Session(t.Context())
	must(t, err)
	defer lock.Close()
	for _, statement := range []string{"BEGIN", "SELECT * FROM tripod.awaited FOR UPDATE"} {
		_, err = lock.ExecContext(t.Context(), statement)
		must(t, err)
	}
	result := make(chan *agentv1.DirectiveResult, 1)
	go func() {
		result <- f.direct("north-1", agentv1.Verb_VERB_SET_SYNC_SET, time.Minute, func(d *agentv1.Directive) {
			d.Role.SyncSet = append([]string{"north-1"}, standbys...)
		})
	}()
	const blocked = " FROM information_schema.PROCESSLIST WHERE info RLIKE '^(REPLACE INTO|DELETE FROM) tripod.awaited'"
	f.awaitValue("north-1", "SELECT count(*)"+blocked, "1")
	must(t, f.root("north-1").Exec(t.Context(), "KILL QUERY "+f.value("north-1", "SELECT id"+blocked)))
	if r := <-result; r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
		t.Fatalf("the interrupted change has succeeded: %v", r)
	}
	_, err = lock.ExecContext(t.Context(), "ROLLBACK")
	must(t, err)

	f.awaits("north-2")
	f.awaitValue("north-1", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE LOCATE('tripod_standby_', user) = 1", "1")
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}
