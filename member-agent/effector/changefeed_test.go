package effector_test

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/exhaustive"
)

var feedFailovers = flag.Int("feed-failovers", 3, "number of failovers under a change feed")

// consume runs pg_recvlogical on the slot cdc, and appends the changes to a file.
func (f *fleet) consume(name, file string) *os.Process {
	_, port, _ := net.SplitHostPort(f.centers[name].address)
	c := exec.CommandContext(f.t.Context(), filepath.Join(programs(), "pg_recvlogical"), "--start", "--no-loop", "--slot=cdc", "--file", file,
		"--status-interval=1", "--fsync-interval=1", "-h", f.volume(name, "run"), "-p", port, "-U", "postgres", "-d", "ledger")
	must(f.t, c.Start())
	go c.Wait()
	return c.Process
}

var decodedTransfer = regexp.MustCompile(`transfer: INSERT: id\[integer\]:(\d+)\n`)

// received returns the sorted, distinct transfers in a consumer's file.
func received(file string) (ids []int) {
	text, _ := os.ReadFile(file)
	for _, match := range decodedTransfer.FindAllSubmatch(text, -1) {
		id, _ := strconv.Atoi(string(match[1]))
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func countAbsent(ids, sorted []int) (absent int) {
	for _, id := range ids {
		if _, found := slices.BinarySearch(sorted, id); !found {
			absent++
		}
	}
	return absent
}

func (f *fleet) waitForAny(primary, first, second string) {
	f.commit(func() { f.syncSet = []string{primary} })
	o := f.must(primary, agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) {
		d.Role.SyncSet, d.Role.Alternates = []string{primary, first}, []string{second}
	}).GetObservation()
	if !o.GetSupportsQuorum() {
		f.t.Fatalf("the primary reports %v", o)
	}
}

// failOverInQuorum does what the hub does after it has lost the primary of a quorum.
func (f *fleet) failOverInQuorum(target, other string) {
	f.commit(func() { f.primary, f.epoch, f.fencing = "", f.epoch+1, true })
	near := f.must(target, agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes()
	if remote := f.must(other, agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes(); remote > near {
		f.must(target, agentv1.Verb_VERB_FETCH, func(d *agentv1.Directive) {
			d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = other, f.centers[other].address, remote
		})
	}
	f.commit(func() {
		f.primary, f.fencing, f.syncSet, f.losslessEpochs = target, false, []string{target}, []int64{f.epoch}
	})
	f.must(target, agentv1.Verb_VERB_PROMOTE, nil)
	f.waitState(other, "Streaming")
	f.grow(target, target, other)
}

func TestAChangeFeedSurvivesFailoversInAQuorum(t *testing.T) {
	if major(t) < 17 {
		t.Skip("slots survive a failover from PostgreSQL 17 on: run `make test-postgresql`")
	}
	t.Parallel()
	names, l, file := []string{"north-1", "north-2", "south-1"}, &ledger{}, filepath.Join(t.TempDir(), "changes")
	f := newFleet(t, names...)
	f.parameters = map[string]string{"wal_level": "logical", "sync_replication_slots": "on"}
	f.form()
	f.rootDoes("north-1", "ledger", "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', failover => true)")
	f.consume("north-1", file)
	for round := range *feedFailovers {
		primary, target, other := names[round%3], names[(round+1)%3], names[(round+2)%3]
		f.waitForAny(primary, target, other)
		f.start(l, primary)
		for _, standby := range []string{target, other} {
			f.until(standby, "it has synchronized the slot", func(*agentv1.DatasetObservation) bool {
				f.rootDoes(primary, "ledger", "SELECT pg_log_standby_snapshot()", "SELECT pg_sleep(0.2)")
				return f.rootDoes(standby, "ledger", "SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "1"
			})
		}
		if round%2 == 1 { // The target then lacks acknowledged commits. Only the feed waits for it.
			f.off(target)
			f.goesOn(l, "without a standby")
			f.off(primary)
			f.comeBack(target)
		} else {
			f.off(primary)
		}
		f.failOverInQuorum(target, other)
		<-l.done
		f.consume(target, file)
		f.comeBack(primary)
		f.waitState(primary, "Streaming")
	}
	stop := f.start(l, f.primary)
	close(stop)
	<-l.done
	wait(t, time.Minute, "the consumer has the last transfer", func() bool { return slices.Contains(received(file), slices.Max(l.acknowledged())) })
	events := received(file)
	for name, count := range map[string]int{"missing": countAbsent(l.acknowledged(), events), "phantom": countAbsent(events, f.present(f.primary))} {
		must(t, report.Row{Bench: "feed/postgresql/" + name, Ours: float64(count), Unit: "events", Better: report.Lower, Rounds: *feedFailovers,
			Goal: new(0.0), Counts: map[string]int{"acknowledged": l.count()}}.Print(os.Stdout))
		if count > 0 {
			t.Errorf("the feed has %d %s events", count, name)
		}
	}
}

// The primary would otherwise wait for wal_sender_timeout, or forever for a consumer that answers but does not flush.
func TestAHangingConsumerDoesNotStopASwitchover(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f, l, file := newFleet(t, "north-1", "north-2", "south-1"), &ledger{}, filepath.Join(t.TempDir(), "changes")
	f.parameters = map[string]string{"wal_level": "logical", "wal_sender_timeout": "0"}
	f.form()
	f.rootDoes("north-1", "ledger", "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')")
	consumer := f.consume("north-1", file)
	f.start(l, "north-1")
	wait(t, time.Minute, "the consumer has a transfer", func() bool { return len(received(file)) > 0 })
	must(t, consumer.Signal(syscall.SIGSTOP))
	// The changes exceed the socket's buffer, so that the walsender cannot even send its last error.
	f.rootDoes("north-1", "ledger", "CREATE TABLE filler AS SELECT repeat('x', 1000) FROM generate_series(1, 10000)")
	f.goesOn(l, "with a hanging consumer")
	final := f.must("north-1", agentv1.Verb_VERB_CLOSE, f.decide(func() {})).GetObservation().GetPositionBytes()
	<-l.done
	f.must("north-2", agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = final })
}
