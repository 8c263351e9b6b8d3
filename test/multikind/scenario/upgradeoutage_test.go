package scenario

import "testing"

// S227: a center is lost at each stage of docs/upgrade.md.
func TestS227ACenterIsLostWhileVersionsAreMixed(t *testing.T) {
	record(t)
	for _, commit := range []string{"3a31c92", "7db1377"} {
		t.Run(commit, func(t *testing.T) {
			u := bootRelease(t, commit)
			u.startClients()

			u.member(remoteCenter, u.next)
			u.losePrimaryAndLeader(u.old, "one hub member is upgraded")

			u.member("north-1", u.next)
			u.member("north-2", u.next)
			u.agent(remoteCenter, u.next)
			primary, standby, _ := u.pair(t)
			u.agent(standby, u.next)
			u.losePrimaryAndLeader(u.next, "only the primary's cluster has the old agent")

			u.agent(primary, u.next)
			u.losePrimaryAndLeader(u.next, "only the guards are old")

			_, _, dataset := u.pair(t)
			u.guards(dataset.Status.Epoch)
			audit(t, u.clients)
		})
	}
}

// losePrimaryAndLeader cuts the power of the center that has both, and restores it. Its hub member restarts with the version hub.
func (u *upgrade) losePrimaryAndLeader(hub version, stage string) {
	t := u.t
	hub.install(t, "tripod-hub", u.config.BinDir)
	result, err := u.clients.LosePrimary(t.Context(), true)
	if err != nil {
		t.Fatalf("lose the primary's center while %s: %v", stage, err)
	}
	t.Logf("while %s, %s took over from %s after %.1f s", stage, result.Promoted, result.Lost, result.RTOSeconds)
	noError(t, u.clients.Restore(t.Context(), result))
	u.works(result.Lost + " is back")
}
