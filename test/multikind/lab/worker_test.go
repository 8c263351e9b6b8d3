package lab

import (
	"testing"
)

// wantReachable checks, for each pair of nodes, whether the first gets an answer from the second.
func wantReachable(t *testing.T, l *Lab, want map[[2]string]bool) {
	t.Helper()
	for pair, reachable := range want {
		timeout := answerTimeout
		if !reachable {
			timeout = silence
		}
		if _, answered := roundTrip(t, l, pair[0], pair[1], timeout); answered != reachable {
			t.Errorf("%s reaches %s: %t, want %t", pair[0], pair[1], answered, reachable)
		}
	}
}

func TestNodesFailOneByOne(t *testing.T) {
	const first, worker1, worker2, remote = "a-1", "a-1-worker1", "a-1-worker2", "b-1"
	l := bareLab(t, Config{Centers: []string{first, remote}, Workers: map[string]int{first: 2}})
	mustSucceed(t, l, worker1, "touch /var/lib/on-disk /run/in-memory; sync /var/lib")
	mustSucceed(t, l, worker2, "test ! -e /var/lib/on-disk; touch /run/in-memory")

	inject(t, l, "power-off-node "+worker1)
	wantReachable(t, l, map[[2]string]bool{{first, worker1}: false, {first, worker2}: true, {remote, first}: true})
	inject(t, l, "power-on-node "+worker1)
	mustSucceed(t, l, worker1, "test -e /var/lib/on-disk; test ! -e /run/in-memory")

	inject(t, l, "isolate-node "+worker1)
	statusMustShow(t, l, "isolated "+worker1)
	wantReachable(t, l, map[[2]string]bool{{worker1, first}: false, {remote, worker1}: false, {worker2, first}: true, {remote, first}: true})
	inject(t, l, "heal")
	wantReachable(t, l, map[[2]string]bool{{worker1, first}: true})

	inject(t, l, "power-off-node "+first)
	wantReachable(t, l, map[[2]string]bool{{worker1, first}: false, {worker1, worker2}: true})
	mustSucceed(t, l, worker2, "test -e /run/in-memory")
}

func TestCenterFaultsIncludeItsWorkers(t *testing.T) {
	const first, worker, remote = "a-1", "a-1-worker1", "b-1"
	l := bareLab(t, Config{Centers: []string{first, remote}, Workers: map[string]int{first: 1}})
	inject(t, l, "isolate "+first)
	wantReachable(t, l, map[[2]string]bool{{worker, remote}: false, {worker, first}: true})
	inject(t, l, "heal")
	inject(t, l, "power-off "+first)
	wantReachable(t, l, map[[2]string]bool{{remote, worker}: false, {remote, first}: false})
	inject(t, l, "power-on "+first)
	wantReachable(t, l, map[[2]string]bool{{remote, worker}: true, {remote, first}: true})
}
