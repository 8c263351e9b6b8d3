package service

import (
	"fmt"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const ledgerHistory = `
App: {metadata: {namespace: pay, name: ledger}, spec: {objectives: {rtoSeconds: 5, rpoSeconds: 0}}}
Runs:
- spec: {application: &ledger {namespace: pay, name: ledger}, action: Failover}
  status: {timeline: {routedAt: "2026-09-01T00:00:00.000000Z"}, measured: {rtoSeconds: "4.000"}, loss: {possible: true, seconds: 7}, datasets: [{name: db}]}
- spec: {application: *ledger, action: Switchover} # Earlier releases stored an RTO that was shorter than the pause.
  status: {timeline: {routedAt: "2026-02-01T00:00:00.000000Z"}, measured: {rtoSeconds: "4.780", pauseSeconds: "5.620"}}
- spec: {application: *ledger, action: Failover}
  status: {timeline: {routedAt: "2026-05-01T00:00:00.000000Z"}, measured: {rtoSeconds: "3.000"}}
- spec: {application: *ledger, action: Drill}
  status: {phase: Completed, timeline: {finishedAt: "2026-07-01T00:00:00.000000Z"}, measured: {estimatedRTOSeconds: "6.000"}}
- spec: {application: {namespace: cards, name: ledger}, action: Failover}
  status: {timeline: {routedAt: "2026-05-02T00:00:00.000000Z"}, measured: {rtoSeconds: "99.000"}}
Policies:
- metadata: {namespace: pay}
  spec: {application: ledger}
  status: {backups: [{phase: Good, startedAt: "2026-05-31T00:00:00Z"}, {phase: Failed, startedAt: "2026-05-31T12:00:00Z"}]}
`

func TestComplianceCountsOnlyItsTimeRange(t *testing.T) {
	var stored struct {
		App      v1alpha1.Application
		Runs     []v1alpha1.RecoveryRun
		Policies []v1alpha1.BackupPolicy
	}
	if err := yaml.UnmarshalStrict([]byte(ledgerHistory), &stored); err != nil {
		t.Fatal(err)
	}
	for months, want := range map[[2]time.Month]string{
		{1, 3}:  "Missed: 1 of 1 missed, last 5.62s, longest 5.62s, estimate 0s, backup 0s",
		{3, 6}:  "Met: 0 of 1 missed, last 3s, longest 3s, estimate 0s, backup 24h0m0s",
		{6, 9}:  "NotMeasured: 0 of 0 missed, last 0s, longest 0s, estimate 6s, backup 2232h0m0s",
		{1, 10}: "Missed: 2 of 3 missed, last 4s, longest 5.62s, estimate 6s, backup 2952h0m0s",
	} {
		h := &history{start: time.Date(2026, months[0], 1, 0, 0, 0, 0, time.UTC), end: time.Date(2026, months[1], 1, 0, 0, 0, 0, time.UTC)}
		h.addRuns(stored.Runs)
		h.addBackups(stored.Policies)
		row := h.compliance(&stored.App, hubv1.View_BASIC)
		got := fmt.Sprintf("%s: %d of %d missed, last %v, longest %v, estimate %v, backup %v", row.GetResult(), row.GetMissedCount(), row.GetMoveCount(),
			row.GetLastMove().GetRto().AsDuration(), row.GetLongestRto().AsDuration(), row.GetLastDrill().GetEstimatedRto().AsDuration(),
			row.GetBackupAge().AsDuration())
		if got != want {
			t.Errorf("%v:\n got %s\nwant %s", months, got, want)
		}
	}
}

func TestComplianceShowsTheIntervalsOfEachStore(t *testing.T) {
	var policy v1alpha1.BackupPolicy
	if err := yaml.UnmarshalStrict([]byte(`{spec: {application: ledger}, status: {archives: [
  {dataset: a, store: north, intervals: [{from: "2026-01-10T00:00:00Z", to: "2026-01-12T00:00:00Z"}, {from: "2026-01-15T00:00:00Z", to: "2026-01-20T00:00:00Z"}]},
  {dataset: a, store: south},
  {dataset: b, store: north, intervals: [{from: "2026-01-11T00:00:00Z", to: "2026-01-19T00:00:00Z"}]}]}}`), &policy); err != nil {
		t.Fatal(err)
	}
	app := &v1alpha1.Application{}
	app.Name = "ledger"
	for day, want := range map[int]string{10: "none", 14: "48h0m0s", 16: "0s", 22: "72h0m0s"} {
		h := &history{end: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)}
		h.addBackups([]v1alpha1.BackupPolicy{policy})
		row, got := h.compliance(app, hubv1.View_BASIC), "none"
		if row.GetBackupAge() != nil {
			got = row.GetBackupAge().AsDuration().String()
		}
		if got != want || len(row.GetRestorableIntervals()) != 3 {
			t.Errorf("on day %d, the age is %s and the intervals are %v; want %s and three", day, got, row.GetRestorableIntervals(), want)
		}
	}
}
