package effector_test

import (
	"strconv"
	"syscall"
	"testing"
)

// The first commit after a switchover waits until a standby has written the current WAL segment again, into a new file.
func TestASwitchoverLeavesLittleWALForTheFirstStandby(t *testing.T) {
	t.Parallel()
	const segment = 16 << 20
	f, l := newFleet(t, "north-1", "north-2", "south-1"), &ledger{}
	f.form()
	switchOver := func(source, target string) (usedBytes int) {
		f.rootDoes(source, "postgres", "SELECT pg_switch_wal()", "SELECT pg_logical_emit_message(true, 'test', repeat('x', 8000000))")
		f.start(l, source)
		f.closeDown(source, target, l)
		received, err := strconv.Atoi(f.rootDoes(target, "postgres", "SELECT pg_last_wal_receive_lsn() - '0/0'"))
		must(t, err)
		f.takeOver(source, target)
		f.openAlone(target)
		f.waitState(source, "Streaming")
		f.grow(target, target, source)
		return received % segment
	}

	f.rootDoes("north-1", "postgres", "REVOKE EXECUTE ON FUNCTION pg_switch_wal() FROM tripod_monitor") // As an older guard has left it.
	if used := switchOver("north-1", "north-2"); used < segment/3 {
		t.Fatalf("only %d bytes of the segment are used, although the agent could not switch it", used)
	}
	f.rootSees("north-2", "SELECT has_function_privilege('tripod_monitor', 'pg_switch_wal()', 'EXECUTE')", "t")
	if used := switchOver("north-2", "north-1"); used > segment/3 {
		t.Errorf("%d bytes of the segment are used", used)
	}

	var file syscall.Stat_t
	name := f.rootDoes("north-1", "postgres", "SELECT pg_walfile_name(pg_current_wal_lsn())")
	must(t, syscall.Stat(f.volume("north-2", "data", "pg_wal", name), &file))
	if allocated := file.Blocks * 512; allocated >= segment {
		t.Errorf("the new standby has filled all %d bytes of its first segment", allocated)
	}
	f.rootSees("north-2", "SHOW wal_init_zero", "on")
}
