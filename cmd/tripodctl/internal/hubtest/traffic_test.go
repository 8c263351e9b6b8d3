package hubtest

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
)

func TestTraffic(t *testing.T) {
	f := startTrafficFleet(t)
	run := func(name string, test func(*testing.T)) {
		if !t.Run(name, func(t *testing.T) { f.reset(t); test(t) }) {
			t.FailNow() // The subtests share the hub.
		}
	}
	run("the manual", f.testManual)
	run("output", f.testOutput)
	run("refusals", f.testRefusals)
	run("weight 0 survives status writes", f.testZeroWeight)
	run("an unproven step", f.testUnprovenStep)
	run("an unhealthy receiver", f.testUnhealthyReceiver)
	run("a concurrent edit", f.testConcurrentEdit)
	run("an interrupt", f.testInterrupt)
	run("permissions", f.testPermissions)
	run("a weights hook resumes", f.testHookResumes)
	run("hooks wait for the proof", f.testHooksWait)
	run("a hook must fit its timeout", f.testHookTimeout)
	run("cells", f.testCells)
	run("a lost cluster", f.testLostCluster)
}

func (f trafficFleet) testManual(t *testing.T) {
	for _, block := range manual.Commands(t, "traffic-shifting", "") {
		for line := range strings.Lines(block) {
			t.Logf("%s%s", line, expect(t, manual.Substitute(t, line, "--interval 5s", "--interval 0s"), 0, "."))
		}
	}
	for _, manifest := range manual.Manifests(t, "traffic-shifting", "") {
		must(t, f.create(t, manifest))
	}
}

func (f trafficFleet) testOutput(t *testing.T) {
	for line, pattern := range map[string]string{
		"traffic -o wide":                             `ledger-api .* Proven +north-1 50%, north-2 50% +DNS,Gateway`,
		"traffic -n pay ledger":                       `DNS +default +\S+ 100% +active cluster .*\(standby\)`,
		"traffic pay/ledger-api":                      `south-1 +Proven +2/2`,
		"traffic -n default":                          "no GlobalServices",
		"traffic -o jsonpath={.items[*].name}":        "^ledger ledger-api web$",
		"traffic pay/ledger-api -o jsonpath={.state}": "^Proven$",
		"__complete traffic shift pay/w":              "^pay/web\n",
		"__complete traffic pay/w":                    "^pay/web\n",
	} {
		expect(t, line, 0, pattern)
	}
	watch := startWatch(t, "traffic pay/web", "north-1 50%")
	expect(t, "traffic shift pay/web --to south-1 --steps 2 --interval 0s", 0, `(?s)maxAddresses.*TTL.*step 2/2: south-1 100%`)
	watch.await(t, "south-1 100%")
}

func (f trafficFleet) testRefusals(t *testing.T) {
	for line, pattern := range map[string]string{
		"traffic ledger":                        "does not have the form NAMESPACE/NAME",
		"traffic wait pay/nothing":              "does not exist",
		"traffic shift pay/ledger --to north-2": "tripodctl switchover pay/books --to north-2",
		shift:                                   "either --to",
		shift + "--to east":                     "only in north-1, north-2, south-1",
		shift + "--to north-1 --percent 101":    "from 0 to 100",
		shift + "--weights north-1=-1":          "not CLUSTER=WEIGHT",
		shift + "--weights north-1=0,north-2=0": "every healthy cluster would have weight 0",
	} {
		expect(t, line, 1, pattern)
	}
	expect(t, shift+"--to north-2 --dry-run", 0, "step 1/5: north-1 40%, north-2 60%")
	f.expectWeights(t, "1 1 0")
}

func (f trafficFleet) testZeroWeight(t *testing.T) {
	before := f.service(t).Generation
	expect(t, shift+"--to north-2 --steps 2 --interval 0s", 0, "step 2/2: north-2 100%")
	f.agents["south-1"].NoGateway.Store(true)
	awaitTraffic(t, "Route: +Failed")
	expect(t, "traffic", 2, "pay/ledger-api: cluster south-1 cannot apply the route: Gateway edge/public does not exist")
	f.expectWeights(t, "0 100 0")
	if writes := f.service(t).Generation - before; writes != 2 {
		t.Errorf("two steps changed the spec %d times", writes)
	}
}

func printedCommand(output, label string) string {
	return regexp.MustCompile(label + `: +(.*)`).FindStringSubmatch(output)[1]
}

func (f trafficFleet) testUnprovenStep(t *testing.T) {
	f.agents["south-1"].StalePod.Store(true)
	awaitTraffic(t, "south-1 +Pending +1/2")
	expect(t, "traffic wait pay/ledger-api --timeout 1s", 1, "timed out after 1s: cluster south-1 .* 1 of 2 gateway pods")
	expect(t, shift+"--to north-2 --timeout 1s", 1, "no weight was changed: timed out")
	out := expect(t, shift+"--to north-2 --steps 1 --timeout 2s", 1, "stopped at step 1 of 1 .*timed out")
	f.agents["south-1"].StalePod.Store(false)
	expect(t, printedCommand(out, "to undo"), 0, "confirmed in 3 of 3 clusters")
	f.expectWeights(t, "1 1 0")
}

func (f trafficFleet) testUnhealthyReceiver(t *testing.T) {
	c := start(t.Context(), shift+"--to north-2 --interval 1m")
	c.await(t, "step 1/5")
	f.agents["north-2"].BackendDown.Store(true)
	out := c.finish(t, 1, `stopped at step 1 of 5 .*north-2 cannot receive traffic \(no ready backend\)`)
	t.Log(out)
	f.expectWeights(t, "40 60 0")
	expect(t, shift+"--to north-2", 1, "no ready backend")
	expect(t, printedCommand(out, "to undo"), 0, "confirmed in")
	f.expectWeights(t, "1 1 0")
}

func (f trafficFleet) testConcurrentEdit(t *testing.T) {
	c := start(t.Context(), shift+"--to north-2 --interval 1m")
	c.await(t, "step 1/5")
	expect(t, shift+"--weights south-1=7 --steps 1", 0, "confirmed in")
	c.finish(t, 1, "someone else changed")
	f.expectWeights(t, "40 60 7")
}

func (f trafficFleet) testInterrupt(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	c := start(ctx, shift+"--weights north-2=3 --steps 2 --interval 1m")
	c.await(t, "step 1/2: north-1 37.5%")
	interrupt()
	expect(t, printedCommand(c.finish(t, 1, "stopped at step 1 of 2"), "to continue"), 0, "north-2 75%")
	f.expectWeights(t, "1 3 0")
}

func (f trafficFleet) testPermissions(t *testing.T) {
	const binding = `{apiVersion: rbac.authorization.k8s.io/v1, kind: %s, metadata: {generateName: test-, namespace: %q}, roleRef: {kind: ClusterRole, name: %q}, subjects: [{kind: User, name: %s}]}`
	must(t, f.create(t, fmt.Sprintf(binding, "ClusterRoleBinding", "", "tripod:operator", "olga")))
	for _, role := range []string{"edit", "tripod:use-all-clusters"} {
		must(t, f.create(t, fmt.Sprintf(binding, "RoleBinding", "pay", role, "tom")))
	}
	operator, team := asUser(t, "olga"), asUser(t, "tom")
	hubprocess.Eventually(t, time.Minute, "the team may shift", func(ctx context.Context) error {
		return tripodctl(ctx, new(buffer), shift+"--to north-2 --steps 1"+team)
	})
	expect(t, "traffic"+team, 0, "ledger-api .* north-2 100%")
	expect(t, "traffic wait pay/ledger-api"+operator, 0, "confirmed in")
	expect(t, shift+"--to north-1 --dry-run"+operator, 1, "cannot patch.*weights hook")
}

func (f trafficFleet) testLostCluster(t *testing.T) {
	exhaustive.Only(t)
	f.agents["south-1"].Stop()
	expect(t, shift+"--to north-2 --steps 2 --interval 0s", 0, "step 2/2.*confirmed in 2 of 3 clusters; lost clusters: south-1")
	t.Log(expect(t, "traffic pay/ledger-api", 0, `(?s)south-1 \(lost\).*south-1 +Lost \(outdated report\)`))
	expect(t, shift+"--to south-1", 1, `cannot receive traffic \(lost\)`)
}
