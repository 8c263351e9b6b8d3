package effector_test

import (
	"testing"

	"tripod.dev/tripod/internal/verify"
)

// The asynchronous replica has the waiting commit, which the primary's snapshot does not show.
func TestVerifyReportsNoDifferenceWhileACommitThatRotatedMariaDBsBinlogWaits(t *testing.T) {
	slowVerifyTest(t)
	f := formedMariaDBs(t, asynchronousReplica)
	r := &verifyRig{fleet: f.fleet, mariadb: true}
	compare := func() verify.Report {
		return verify.Compare(t.Context(), r.guardOf("north-1"), r.guardOf(asynchronousReplica), unthrottled)
	}
	must(t, f.root("north-1").Exec(t.Context(), "SET GLOBAL max_binlog_size = 4096"))
	f.powerOff("north-2")
	c, answer := f.client("north-1"), make(chan error, 1)
	go func() {
		answer <- c.Exec(t.Context(), "INSERT INTO ledger.transfer SELECT seq FROM ledger.seq_1_to_2000")
	}()
	f.awaitValue(asynchronousReplica, "SELECT count(*) FROM ledger.transfer", "2000")
	if report := compare(); report.DifferentTables > 0 {
		t.Fatalf("an intact replica was reported as different: %+v", report)
	}
	f.comeBack("north-2")
	must(t, <-answer)
	if report := compare(); !report.Equal() {
		t.Fatalf("the replica is not reported as equal: %+v", report)
	}
}
