package sim

import "testing"

func TestTheInvariantsHoldWhenAQuorumFails(t *testing.T) {
	n := *seeds / 2
	if *seeds < 10_000 {
		n = *seeds / 10 // the default run is a sample
	}
	for _, pledges := range []bool{false, true} {
		var quorums, fetched uint64
		failed := judge(t, n, Options{Quorum: true, Pledges: pledges}, func(r Result) {
			if r.Quorum {
				quorums++
			}
			fetched += uint64(r.Fetched)
		})
		t.Logf("%d schedules, pledges %t: a quorum in %d, and %d targets fetched WAL", n, pledges, quorums, fetched)
		if failed == 0 && (quorums < n/4 || fetched < n/50) {
			t.Errorf("the schedules are too harmless: %d quorums and %d fetches in %d", quorums, fetched, n)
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
