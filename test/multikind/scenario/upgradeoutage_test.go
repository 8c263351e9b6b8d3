package scenario

import (
	"fmt"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/cellload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S227: a center is lost at each stage of docs/upgrade.md.
func TestS227ACenterIsLostWhileVersionsAreMixed(t *testing.T) {
	record(t)
	for _, commit := range []string{"3a31c92", "7db1377"} {
		t.Run(commit, func(t *testing.T) {
			u := bootRelease(t, commit)
			u.startClients()
			u.upgradeLedger(func(result Result) { noError(t, u.clients.Restore(t.Context(), result)) })
		})
	}
}

func TestS228CellsAndAPausedReleaseAreUpgraded(t *testing.T) {
	record(t)
	skipWithoutTraefik(t)
	const lost, survivor = "north-1", "north-2"
	u, ctx := bootEmptyRelease(t, "3a31c92"), t.Context()
	b := &Bank{fleet: u.Fleet, gateways: true}
	noError(t, b.applyShared(ctx))
	b.keySpace.Spec.LocalTables = nil // The release lacks this field.
	noError(t, b.createCells(ctx))
	load := b.Start(ctx, cellload.Config{PerSecond: 10})

	releases := withReleases(t, u.Fleet)
	web := releases.deployApp(t, webapp.App{Clusters: []string{survivor, remoteCenter}})
	order := releaseVersion(t, "v2", "stages: [{name: canary, clusters: {names: ["+survivor+"]}, canary: {pods: 1}, onSuccess: Pause}]", web)
	awaitPauseAfter(t, order, "canary")
	expectSamePods := rememberPods(t, web)

	u.begin(func() {
		noError(t, b.AwaitReady(ctx))
		noError(t, b.AwaitTransfers(ctx, load, 5))
		awaitPauseAfter(t, order, "canary")
		expectSamePods()
	})
	u.throughOutages(func() (string, string) { return lost, survivor }, func() Result {
		result, _, err := b.LoseCenter(ctx, lost, lost)
		noError(t, err)
		noError(t, b.Restore(ctx))
		noError(t, u.forgetLastFailure(ctx, cells.Namespace, "ledger-a-db"))
		return result
	})
	u.upgradeCells(b)

	releases.releaseCommand(t, "resume", order)
	awaitOrderPhase(t, order, v1alpha1.ReleaseSucceeded, "")
	awaitOnlyVersion(t, "v2", web)
	moveSlotsSouth(t, b)
	auditCells(t, b)
}

// upgradeCells gives the cells new guards, and declares the table for which the release had no field.
func (u *upgrade) upgradeCells(b *Bank) {
	t := u.t
	inBank := func(arguments ...string) {
		must(t)(u.atHub(t, append([]string{"-n", cells.Namespace}, arguments...)...))
	}
	inBank("patch", "keyspace", cells.KeySpace, "--type", "json", "-p", fmt.Sprintf(
		`[{"op": "replace", "path": "/spec/template/objects/%d/spec/template/spec/initContainers/0/image", "value": %q}]`, templateIndex(b, "StatefulSet"), nextGuard))
	for _, c := range b.keySpace.Spec.Cells {
		u.awaitNextGuard(cells.Namespace, c.Name+"-db-0")
	}
	u.works("the guards are new")
	inBank("wait", "keyspace", cells.KeySpace, "--for", "condition=SchemaValid=False", "--timeout", "2m")
	inBank("patch", "keyspace", cells.KeySpace, "--type", "merge", "-p", `{"spec": {"localTables": [{"name": "rates"}]}}`)
	inBank("wait", "keyspace", cells.KeySpace, "--for", "condition=SchemaValid", "--timeout", "2m")
	noError(t, b.ReturnHome(t.Context()))
}

func TestS229MySQLIsUpgraded(t *testing.T) {
	record(t)
	installation := mysqlInstallation(t)
	u := bootEmptyRelease(t, "3a31c92")
	u.released = true
	noError(t, u.applyMySQLLedger(t.Context(), installation))
	noError(t, u.AwaitApplication(t.Context(), 6*time.Minute))
	// On two busy cores, a returning replica would not catch up with the default rate.
	u.clients = mariadbBusiness(t, u.Fleet, true, func(c *traffic.Config) { c.Pause = 50 * time.Millisecond })
	u.begin(u.awaitLedger)
	u.upgradeLedger(func(result Result) { u.rejoinsMySQL(t, result.Lost, result.Promoted) })
}

// upgradeLedger upgrades a fleet with one database, and audits it. restore ends each outage.
func (u *upgrade) upgradeLedger(restore func(Result)) {
	t := u.t
	u.throughOutages(func() (string, string) {
		primary, standby, _ := u.pair(t)
		return primary, standby
	}, func() Result {
		result, err := u.clients.LosePrimary(t.Context(), true)
		noError(t, err)
		restore(result)
		return result
	})
	_, _, dataset := u.pair(t)
	u.guards(dataset.Status.Epoch)
	audit(t, u.clients)
}

// throughOutages upgrades the hub members and the agents. At three stages, outage cuts and restores the power of the
// center that has the primary and the hub's leader.
func (u *upgrade) throughOutages(roles func() (primary, standby string), outage func() Result) {
	lose := func(stage string) {
		u.t.Logf("the primary's center loses power while %s", stage)
		result := outage()
		u.works(fmt.Sprintf("%s took over after %.1f s, and %s is back", result.Promoted, result.RTOSeconds, result.Lost))
	}
	releasedLevel := u.hubStatus(u.t).GetLevel()
	u.member(remoteCenter, u.next)
	// The lost member must return with its own version. The lab's repair then also rolls the upgraded member back.
	u.old.install(u.t, "tripod-hub", u.config.BinDir)
	lose("one hub member is upgraded")

	for _, c := range u.Lab.Centers() {
		u.member(c.Name, u.next)
	}
	if u.awaitLevel() == releasedLevel {
		u.t.Fatal("the hub still has the level of the release, so a member has not been upgraded")
	}
	u.agent(remoteCenter, u.next)
	primary, standby := roles()
	u.agent(standby, u.next)
	lose("only its cluster has the old agent")

	u.agent(primary, u.next)
	lose("only the guards are old")
}
