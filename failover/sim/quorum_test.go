package sim

import "testing"

func TestTheInvariantsHoldWhenAQuorumFails(t *testing.T) {
	n := *seeds / 2
	if *seeds < 10_000 {
		n = *seeds / 10 // the default run is a sample
	}
	for _, pledges := range []bool{false, true} {
		var quorums, fetched, resumed uint64
		failed := judge(t, n, Options{Quorum: true, Pledges: pledges}, func(r Result) {
			if r.Quorum {
				quorums++
			}
			fetched, resumed = fetched+uint64(r.Fetched), resumed+uint64(r.Resumed)
		})
		t.Logf("%d schedules, pledges %t: a quorum in %d, %d targets fetched WAL, and %d old primaries resumed", n, pledges, quorums, fetched, resumed)
		if failed == 0 && (quorums < n/4 || fetched < n/50 || resumed == 0 && n >= 1000) {
			t.Errorf("the schedules are too harmless: %d quorums, %d fetches and %d resumed primaries in %d", quorums, fetched, resumed, n)
		}
	}
}

func TestEveryPlantedBugOfQuorumsIsFound(t *testing.T) {
	for b := firstOfQuorums + 1; b < lastOfQuorums; b++ {
		opt := Options{Quorum: true, Bug: b}
		switch b {
		case RemotePledgeNeeded:
			opt = Options{Pledges: true, Bug: b}
		case QuorumNeverEnds:
			opt = Options{Failures: true, Bug: b}
		}
		t.Run(b.String(), func(t *testing.T) { findBug(t, opt) })
	}
}
