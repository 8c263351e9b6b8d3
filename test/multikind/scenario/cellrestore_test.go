package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

const cellArchivePolicy = `{apiVersion: tripod.dev/v1alpha1, kind: BackupPolicy, metadata: {name: %[1]s, namespace: bank},
  spec: {application: %[1]s, stores: [store-north, store-south], continuous: {keySecret: archive-key}, schedules: [{cron: "@daily", keepHours: 336}]}}`

// S212: docs/restore.md and docs/cell-applications.md.
func TestS212CellsAreRestoredToOnePoint(t *testing.T) {
	f, ctx := fleetForCells(t), t.Context()
	noError(t, f.AddStorage(ctx))
	b, err := f.DeployCells(ctx, false)
	noError(t, err)
	must(t)(f.atHub(t, "-n", cells.Namespace, "patch", "keyspace", b.keySpace.Name, "--type=merge", `--patch={"spec":{"restorePointSeconds":5}}`))
	archiveCells(t, b)

	load := b.Start(ctx, cellload.Config{PerSecond: 10})
	noError(t, b.AwaitTransfers(ctx, load, 50))
	first := recordedRestorePoints(t, f, 0)
	recordedRestorePoints(t, f, first+1)
	target := time.Now()
	stopWithoutFailures(t, b, load)
	awaitCellArchives(t, b, target)

	out := f.follows(t, "restore", "Restore all cells", "--at 2027-03-01T14:05:00Z", "--at "+target.UTC().Format(time.RFC3339Nano)+
		" --to "+remoteCenter+" --storage-class btrfs --size 1Gi -o json")
	var result struct {
		Point struct {
			Slots []v1alpha1.SlotRange
		}
		Restores []struct{ Name string }
	}
	noError(t, json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{\n")):])).Decode(&result))
	if len(result.Restores) != len(b.keySpace.Spec.Cells) || len(result.Point.Slots) != len(b.keySpace.Status.Ranges) {
		t.Fatalf("want a restore of each cell and the slot map, but got %+v", result)
	}
	// A transfer is complete if its entries sum to zero. One that is still in its outbox has a negative sum.
	sums, pending := map[string]int{}, map[string]bool{}
	for _, r := range result.Restores {
		rows := f.kubectlIn(t, remoteCenter, "", "-n", cells.Namespace, "exec", r.Name+"-0", "-c", "database", "--", "psql", "-XAt", "ledger",
			"-c", "SELECT transfer, amount FROM entries UNION ALL SELECT transfer, NULL FROM outbox")
		for row := range strings.FieldsSeq(rows) {
			transfer, text, _ := strings.Cut(row, "|")
			amount, _ := strconv.Atoi(text)
			sums[transfer], pending[transfer] = sums[transfer]+amount, pending[transfer] || text == ""
		}
	}
	for transfer, sum := range sums {
		if sum > 0 || sum < 0 && !pending[transfer] {
			t.Errorf("the entries of transfer %s have the sum %d", transfer, sum)
		}
	}
	if len(sums) < 50 {
		t.Errorf("the restored cells have only %d transfers", len(sums))
	}
	auditCells(t, b)
}

const cellArchiveTimeout = 8 * time.Minute

func archiveCells(t *testing.T, b *Bank) {
	f := b.fleet
	f.addArchiveStores(t, cells.Namespace, northernCenters[0])
	must(t)(f.Tripodctl(t.Context(), "archive-key", cells.Namespace+"/archive-key", "--create"))
	for _, c := range b.keySpace.Spec.Cells {
		noError(t, b.apply(t.Context(), fmt.Appendf(nil, cellArchivePolicy, c.Name)))
	}
	noError(t, f.awaitEvery(t.Context(), time.Second, cellArchiveTimeout, "every cell is archived", func(ctx context.Context) (string, error) {
		if err := b.resumeAbortedRollouts(ctx); err != nil {
			return "", err
		}
		return b.checkArchives(ctx, time.Time{})
	}))
	noError(t, b.AwaitReady(t.Context()))
}

// awaitCellArchives waits until both stores can restore every cell to a time.
func awaitCellArchives(t *testing.T, b *Bank, at time.Time) {
	t.Helper()
	noError(t, b.fleet.awaitEvery(t.Context(), time.Second, cellArchiveTimeout, "every cell is archived", func(ctx context.Context) (string, error) {
		return b.checkArchives(ctx, at)
	}))
}

// resumeAbortedRollouts switches over by hand, as docs/databases.md requires after a rollout's own switchover was aborted.
// All cells get their archivers at once, so a switchover can exceed its pause limit on a busy machine.
func (b *Bank) resumeAbortedRollouts(ctx context.Context) error {
	for _, c := range b.keySpace.Spec.Cells {
		var app v1alpha1.Application
		if err := b.get(ctx, c.Name, &app); err != nil {
			return err
		}
		if last := app.Status.LastRun; last != nil && last.Phase == string(v1alpha1.RunAborted) &&
			meta.IsStatusConditionFalse(app.Status.Conditions, v1alpha1.ConditionUpToDate) {
			b.fleet.tell("run " + last.Name + " was aborted, so the test switches over")
			if _, err := b.fleet.Tripodctl(ctx, "switchover", cells.Namespace+"/"+c.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *Bank) checkArchives(ctx context.Context, at time.Time) (missing string, _ error) {
	for _, c := range b.keySpace.Spec.Cells {
		var policy v1alpha1.BackupPolicy
		err := b.get(ctx, c.Name, &policy)
		if s := policy.Status; err != nil || !meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionFresh) ||
			!meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionRestorable) || s.LastGood == nil || s.LastGood.Time.Before(at) {
			return fmt.Sprintf("%s: %+v", c.Name, s.Conditions), err
		}
	}
	return "", nil
}

// recordedRestorePoints waits until the leader has recorded more than a number of points, and returns how many.
func recordedRestorePoints(t *testing.T, f *Fleet, above float64) (count float64) {
	t.Helper()
	const metric = `tripod_keyspace_restore_point_pause_seconds_%s{keyspace="accounts",namespace="bank"}`
	noError(t, f.awaitEvery(t.Context(), time.Second, 2*time.Minute, "another restore point", func(ctx context.Context) (string, error) {
		metrics, err := f.metrics(ctx, must(t)(f.Leader(ctx)))
		if count = metrics[fmt.Sprintf(metric, "count")]; count <= above {
			return fmt.Sprint(count, " are recorded"), err
		}
		t.Logf("%v restore points have paused commits for %.3f s on average", count, metrics[fmt.Sprintf(metric, "sum")]/count)
		return "", err
	}))
	return count
}
