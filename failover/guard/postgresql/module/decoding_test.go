package module_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tripod.dev/tripod/test/exhaustive"
)

const (
	createSlot = "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')"
	getChanges = "SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL)"
)

var streamChanges = []string{"pg_recvlogical", "--dbname=postgres", "--slot=cdc", "--start", "--no-loop", "--file=-"}

// consume runs a client of the slot, and returns a function that reports whether it has received a row.
func (s *server) consume(command []string) (received func(id int) bool) {
	output, err := os.Create(filepath.Join(s.t.TempDir(), "changes"))
	must(s.t, err)
	defer output.Close()
	c := s.command(command[0], command[1:]...)
	c.Stdout = output
	must(s.t, c.Start())
	s.t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return func(id int) bool {
		changes, err := os.ReadFile(output.Name())
		must(s.t, err)
		return strings.Contains(string(changes), fmt.Sprintf("id[integer]:%d\n", id))
	}
}

func (s *server) decodingWaits() bool {
	return s.value("SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'Extension'") != ""
}

func TestLogicalDecodingWaitsForTheStandby(t *testing.T) {
	for _, command := range exhaustive.Choose([][]string{streamChanges}, [][]string{streamChanges,
		{"psql", "-XAtc", getChanges}, {"psql", "-XAtc", "COPY (" + getChanges + ") TO STDOUT"}}) {
		s := start(t, true)
		s.waitsFor(away)
		s.commits("postgres", 2, insert, createSlot, "INSERT INTO transfer VALUES (1)").waits()
		received := s.consume(command)
		wait(t, "the decoder waits or has sent the commit", func() bool { return s.decodingWaits() || received(2) })
		if received(2) {
			t.Errorf("%q has received a commit that the standby lacks", command)
		}
		s.standby(away)
		wait(t, "the consumer has both commits", func() bool { return received(1) && received(2) })
	}
}

func TestLogicalDecodingSendsAWaitingCommitWithoutTheModule(t *testing.T) {
	exhaustive.Only(t)
	s := start(t, false)
	s.waitsFor(away)
	s.commits("postgres", 1, insert, createSlot).waits()
	received := s.consume(streamChanges)
	wait(t, "the consumer has the commit", func() bool { return received(1) })
}

func TestLogicalDecodingDoesNotWaitWithoutASynchronousStandby(t *testing.T) {
	exhaustive.Only(t)
	s := start(t, true)
	s.exec(createSlot)
	s.exec("INSERT INTO transfer VALUES (1)")
	received := s.consume(streamChanges)
	wait(t, "the consumer has the commit", func() bool { return received(1) })
}

func TestAWaitingDecoderSendsReplicatedCommitsAndAllowsAShutdown(t *testing.T) {
	exhaustive.Only(t)
	s := start(t, true)
	s.waitsFor(away)
	s.commits("postgres", 2, insert, createSlot, "INSERT INTO transfer VALUES (1)").waits()
	received := s.consume(streamChanges)
	wait(t, "the consumer has the replicated commit", func() bool { return received(1) && s.decodingWaits() })
	if s.tool("pg_ctl", "-D", s.data(), "-m", "fast", "-t", "30", "stop"); received(2) {
		t.Error("the shutdown has sent a commit that the standby lacks")
	}
}
