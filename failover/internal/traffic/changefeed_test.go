package traffic

import (
	"fmt"
	"testing"

	"tripod.dev/tripod/failover/internal/detection"
)

func TestAChangeFeedReadsOnlyWhatAFailoverKeeps(t *testing.T) {
	const steady, loss = "phase: Steady, ", "phase: Steady, lastLoss: {epoch: 5, at: '2026-01-02T00:00:00Z'}"
	for name, test := range map[string]struct{ driver, status, feed, want string }{
		"PostgreSQL decodes on the primary":  {"postgresql", steady + "syncSet: [a, b], syncTarget: [b]", "", "[a] Routed"},
		"a binlog is read on the standby":    {"mysql", steady + "syncSet: [a, b], syncTarget: [b]", "", "[b] Routed"},
		"the source stays while it is valid": {"mysql", steady + "quorum: {standbys: [b, c]}, syncTarget: [b]", "", "[c] Routed"},
		"a quorum ends without the source":   {"mysql", steady + "quorum: {standbys: [b, c], ending: true}, syncTarget: [b]", "", "[b] Routed"},
		"the standby has not joined yet":     {"mariadb", steady + "syncSet: [a], syncTarget: [b]", "", "[] FeedHasNoSource"},
		"two standbys can differ":            {"mariadb", steady + "syncSet: [a, b, c], syncTarget: [b, c]", "", "[] FeedHasNoSource"},
		"the primary commits alone":          {"mariadb", steady + "syncSet: [a]", "", "[a] Routed"},
		"the standby is being promoted":      {"mariadb", "phase: Fencing, syncSet: [a, b], syncTarget: [b]", "", "[] FeedHasNoSource"},
		"another driver":                     {"etcd", steady, "", "[] FeedHasNoSource"},
		"a loss":                             {"postgresql", loss, "", "[] FeedStopped"},
		"an earlier loss was confirmed":      {"postgresql", loss, "resumeAtEpoch: 4", "[] FeedStopped"},
		"the loss was confirmed":             {"postgresql", loss, "resumeAtEpoch: 5", "[a] Routed"},
		"a loss before the feed existed":     {"postgresql", steady + "lastLoss: {epoch: 5, at: '2025-01-02T00:00:00Z'}", "", "[a] Routed"},
	} {
		s := parseFleet(t, fmt.Sprintf(`
datasets: [{metadata: {name: db}, spec: {driver: %s}, status: {primary: a, %s}}]
services:
- metadata: {name: feed, creationTimestamp: '2026-01-01T00:00:00Z'}
  spec:
    changeFeed: {dataset: db, %s}
    endpoints: [{cluster: a, address: 192.0.2.1}, {cluster: b, address: 192.0.2.2}, {cluster: c, address: 192.0.2.3}]
  status: {active: [c], epoch: 7}`, test.driver, test.status, test.feed))
		status := Route(s, detection.Detection{}, nil, s.Services[0]).Status
		if got := fmt.Sprint(status.Active, " ", status.Conditions[0].Reason); got != test.want || status.Epoch != 8 {
			t.Errorf("%s: got %s in epoch %d, want %s", name, got, status.Epoch, test.want)
		}
	}
}
