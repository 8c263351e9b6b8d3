package effector_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/workload"
)

var allRegionTests = flag.Bool("region", false, "run every PostgreSQL test of a lost region; -newer implies it")

func TestRegionLossOnPostgreSQL(t *testing.T) {
	inParallel(t)
	testRegionLoss(t, newPostgreSQLFamily, *allRegionTests || *newer != "")
}

func TestRegionLossOnMariaDB(t *testing.T) {
	beyondCI(t)
	testRegionLoss(t, newMariaDBFamily, true)
}

func TestRegionLossOnMySQL(t *testing.T) {
	testRegionLoss(t, func(t *testing.T) databaseFamily {
		return newSemisyncFamily(newMySQLs(t, "north-1", "north-2", "south-1").form("south-1"), workload.MySQL)
	}, true)
}

func testRegionLoss(t *testing.T, newFamily func(*testing.T) databaseFamily, all bool) {
	run := func(name string, test func(regionRig)) {
		t.Run(name, func(t *testing.T) {
			family := newFamily(t)
			test(regionRig{family.fleet, family})
		})
	}
	run("the north has the same epoch", func(r regionRig) {
		r.splitAndReconnect(func() { r.promoteAgain(2, "north-2") })
		if r.discardAndRead("north-1"); all {
			r.discardAndRead("north-2")
		}
	})
	if !all {
		return
	}
	run("the north has another primary and a higher epoch", func(r regionRig) {
		r.splitAndReconnect(func() {
			closed := r.must("north-1", agentv1.Verb_VERB_CLOSE, nil).GetObservation()
			r.must("north-2", agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = closed.GetPositionBytes() })
			r.failOver("north-2")
			r.promoteAgain(4, "north-1")
		})
		r.discardAndRead("north-1")
		r.discardOnFullVolume("north-2")
		r.discardAndRead("north-2")
		r.recloneKeepsSavedData("north-2")
	})
	run("a restarted primary commits alone", func(r regionRig) {
		r.restartAlone(1)
		if r.driver == "mariadb" {
			return // MariaDB has no quorum commit
		}
		r.commit(func() { r.protection = agentv1.Protection_PROTECTION_ZERO_LOSS })
		for _, name := range []string{"north-2", "south-1"} {
			r.comeBack(name)
			r.waitState(name, "Streaming")
		}
		r.grow("north-1", "north-1", "north-2")
		r.enterQuorum()
		r.restartAlone(2)
	})
}

// Each region acknowledges one transfer that the other lacks.
const northernTransfer, southernTransfer = 101, 202

type regionRig struct {
	*fleet
	family databaseFamily
}

func (r regionRig) insert(name string, id int) {
	r.t.Helper()
	db := r.family.client(name)
	defer db.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	wait(r.t, time.Minute, name+" accepts clients", func() bool { _, err := db.ExecContext(ctx, "SELECT 1"); return err == nil })
	_, err := db.ExecContext(ctx, fmt.Sprintf("INSERT INTO transfer VALUES (%d)", id))
	must(r.t, err)
}

// awaitSum waits until the IDs of a replica's transfers add up to want.
func (r regionRig) awaitSum(name string, want int) {
	r.t.Helper()
	db := r.family.admin(name)
	defer db.Close()
	wait(r.t, time.Minute, fmt.Sprintf("the transfers in %s add up to %d", name, want), func() bool {
		var got int
		return db.QueryRow("SELECT coalesce(sum(id), 0) FROM transfer").Scan(&got) == nil && got == want
	})
}

// promoteAgain fences the primary, and promotes it at a higher epoch.
func (r regionRig) promoteAgain(epoch int64, standbys ...string) {
	r.t.Helper()
	r.commit(func() { r.epoch, r.fencing, r.syncSet = epoch, true, []string{r.primary} })
	r.must(r.primary, agentv1.Verb_VERB_FENCE, nil)
	r.commit(func() { r.fencing = false })
	r.must(r.primary, agentv1.Verb_VERB_PROMOTE, nil)
	r.grow(r.primary, append([]string{r.primary}, standbys...)...)
}

// splitAndReconnect lets both regions write under their own hubs, and then connects the north to the recovered hub.
func (r regionRig) splitAndReconnect(changeNorth func()) {
	r.awaitSum("south-1", 0)
	r.off("south-1")
	changeNorth()
	northPrimary, northEpoch := r.primary, r.epoch
	r.commit(func() { r.lease, r.failsafe = time.Hour, true }) // only a revocation can stop the northern primary
	r.commit(func() {
		r.silent["north-1"], r.silent["north-2"], r.lease, r.failsafe = true, true, patientTTL, false
		r.incarnation, r.revision, r.primary, r.epoch, r.syncSet = 2, 0, "south-1", 2, []string{"south-1"}
	})
	r.comeBack("south-1")
	r.must("south-1", agentv1.Verb_VERB_PROMOTE, nil)
	r.insert("south-1", southernTransfer)
	r.insert(northPrimary, northernTransfer)
	r.awaitSum("north-1", northernTransfer)
	r.awaitSum("north-2", northernTransfer)

	r.commit(func() { clear(r.silent) })
	r.until(northPrimary, "the primary stops and reports its epochs", func(o *agentv1.DatasetObservation) bool {
		return o.GetRole() == agentv1.Role_ROLE_NONE && o.GetEpoch() == northEpoch && o.GetHeldEpoch() == northEpoch
	})
	r.promoteAgain(northEpoch + 1)
	for _, name := range []string{"north-1", "north-2"} {
		result := r.direct(name, agentv1.Verb_VERB_FOLLOW, 2*time.Minute, nil)
		if result.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
			r.t.Fatalf("%s dropped an acknowledged write without an approval: %v", name, result)
		}
		r.waitState(name, "Diverged")
	}
}

// saved runs tripod-guard saved in the guard's namespaces, as kubectl exec does.
func (r regionRig) saved(name string, args ...string) (string, error) {
	guard := strconv.Itoa(below(r.centers[name].guard.Process.Pid)[0])
	out, err := exec.Command("nsenter", append([]string{"--target", guard, "--pid", "--mount", guardBinary, "saved"}, args...)...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (r regionRig) querySaved(name, entry, statement string) (string, error) {
	if r.driver == "" {
		return r.saved(name, "query", entry, "--", "psql", "-Atc", statement)
	}
	return r.saved(name, "query", entry, "--", "-BNe", statement, "ledger")
}

func (r regionRig) requireSaved(name, entry string, transfer int) {
	r.t.Helper()
	if out, err := r.querySaved(name, entry, "SELECT id FROM transfer"); err != nil || out != strconv.Itoa(transfer) {
		r.t.Fatalf("the saved data of %s should have transfer %d: %v\n%s", name, transfer, err, out)
	}
}

func (r regionRig) discardAndRead(name string) {
	r.must(name, agentv1.Verb_VERB_DISCARD, nil)
	r.waitState(name, "Streaming")
	if out, err := r.querySaved(name, "", "DELETE FROM transfer"); err == nil || !strings.Contains(strings.ToLower(out), "only") {
		r.t.Fatalf("the saved data of %s should be read-only: %v\n%s", name, err, out)
	}
	r.requireSaved(name, "", northernTransfer)
	r.awaitSum(name, southernTransfer)
}

// discardOnFullVolume requires that a re-clone fails without free space, and then expands the volume.
func (r regionRig) discardOnFullVolume(name string) {
	r.off(name)
	volume := r.volume(name)
	must(r.t, os.Rename(volume, volume+".disk"))
	must(r.t, os.Mkdir(volume, 0o755))
	must(r.t, syscall.Mount("tmpfs", volume, "tmpfs", 0, "size=1g"))
	r.t.Cleanup(func() { syscall.Unmount(volume, syscall.MNT_DETACH) })
	must(r.t, exec.Command("cp", "-a", volume+".disk/.", volume).Run())
	var usage syscall.Statfs_t
	must(r.t, syscall.Statfs(volume, &usage))
	must(r.t, syscall.Mount("", volume, "", syscall.MS_REMOUNT, fmt.Sprint("size=", int64(usage.Blocks-usage.Bfree)*usage.Bsize+4<<20)))
	r.comeBack(name)
	result := r.direct(name, agentv1.Verb_VERB_DISCARD, 2*time.Minute, nil)
	if r.t.Log(result.GetMessage()); result.GetOutcome() != agentv1.Outcome_OUTCOME_FAILED {
		r.t.Fatalf("the re-clone on a full volume returned %v", result)
	}
	must(r.t, syscall.Mount("", volume, "", syscall.MS_REMOUNT, "size=1g"))
}

func (r regionRig) recloneKeepsSavedData(name string) {
	list, err := r.saved(name, "list")
	must(r.t, err)
	first, copyID := strings.Fields(strings.Split(list, "\n")[1])[0], r.observed(name).GetCopyId()
	r.must(name, agentv1.Verb_VERB_RECLONE, func(d *agentv1.Directive) { d.CopyId = copyID })
	if out, _ := r.querySaved(name, "", "SELECT 1"); !strings.Contains(out, "has 2 saved databases") {
		r.t.Fatalf("a query without a name returned %s", out)
	}
	dump := map[string]string{"": "pg_dump", "mariadb": "mariadb-dump", "mysql": "mysqldump"}[r.driver]
	if out, err := r.saved(name, "query", first, "--", dump, "ledger"); err != nil || !strings.Contains(out, "CREATE TABLE") {
		r.t.Fatalf("%s failed: %v\n%s", dump, err, out)
	}
	r.requireSaved(name, first, northernTransfer)
	_, err = r.saved(name, "delete", first)
	must(r.t, err)
	r.requireSaved(name, "", southernTransfer)
}

func (r regionRig) restartAlone(transfer int) {
	for _, name := range []string{"north-2", "south-1", "north-1"} {
		r.off(name)
	}
	r.comeBack("north-1")
	r.until("north-1", "clients wait for a standby", func(o *agentv1.DatasetObservation) bool { return len(o.GetClientsAwait()) > 0 })
	r.commit(func() { r.protection, r.syncSet = agentv1.Protection_PROTECTION_MAX_AVAILABILITY, []string{"north-1"} })
	r.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, nil)
	r.insert("north-1", transfer)
}
