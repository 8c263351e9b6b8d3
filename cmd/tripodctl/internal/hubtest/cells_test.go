package hubtest

import (
	"flag"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
)

var allCellTests = flag.Bool("cells", false, "also run the slower tests of tripodctl cells, as `make test-cells-cli` does")

const (
	showCells = "cells bank/accounts"
	moveSlots = "cells move bank/accounts --timeout 2m --slots "
)

// testCells shares the hub of TestTraffic, because starting a hub takes longer than these tests. The databases are simulated.
func (f trafficFleet) testCells(t *testing.T) {
	must(t, f.create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: bank}}`))
	must(t, f.create(t, manual.Substitute(t, manual.Manifests(t, "cells", "Define a KeySpace")[0], "192.0.2.", "127.0.0.")))
	awaitOutput(t, showCells, `ready +True`)
	run := func(name string, test func(*testing.T)) {
		if !t.Run(name, test) {
			t.FailNow() // The subtests share the hub.
		}
	}
	run("output", testCellOutput)
	run("refusals and dry runs change nothing", f.testCellRefusals)
	run("abort and retry", f.testAbortAndRetry)
	if *allCellTests {
		run("the manual, with each command twice", testCellManual)
		run("a team's move needs an approval", f.testApprovedMove)
		run("an operator clears the loss of a failover", testReconciled)
		run("only an undivided KeySpace is removed", f.testRemove)
	}
}

func testCellOutput(t *testing.T) {
	for line, pattern := range map[string]string{
		"cells -o wide":          `bank/accounts +3 +True .* north-1 40%, north-2 40%, south-1 20% +- +Numeric`,
		"cells -n bank accounts": `(?s)ledger-b +Keyed +True +north-2 +north-2 +2 +40% +400-799.*south-1 +20% +ledger-c`,
		"cells -n default":       "no KeySpaces",
		showCells + " -o jsonpath={.status.cells[*].slots}":    "^400 400 200",
		"cells locate bank/accounts 4711":                      `4711 +711 +ledger-b +north-2 +north-2 +open`,
		"cells locate bank/accounts -o jsonpath={.cell} -- -1": "^ledger-a$",
		"preflight bank/ledger-a":                              `(?s)cell of KeySpace accounts.*Failover +south-1`,
		"preflight --key-space bank/accounts":                  `Failover +south-1`,
		"__complete cells move b":                              "^bank/accounts\n",
		"__complete cells drain bank/accounts l":               "^ledger-a\nledger-b\n",
		"__complete cells move bank/accounts --to ledger-c":    "^ledger-c\n",
	} {
		awaitOutput(t, line, pattern)
	}
}

func (f trafficFleet) testCellRefusals(t *testing.T) {
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: vera},
  roleRef: {kind: ClusterRole, name: "tripod:viewer"}, subjects: [{kind: User, name: vera}]}`))
	viewer := asUser(t, "vera")
	awaitOutput(t, showCells+viewer, `ready +True`)
	for line, pattern := range map[string]string{
		"cells accounts":                                            "does not have the form NAMESPACE/KEYSPACE",
		"cells rebalance bank/nothing":                              "does not exist",
		"cells locate bank/accounts alice":                          "not a 64-bit integer",
		moveSlots + "9-1 --to ledger-b":                             "ascending range",
		moveSlots + "990-1005 --to ledger-b":                        "slots 1000-1005 do not exist",
		moveSlots + "1 --to ledger-x":                               "Its cells are ledger-a, ledger-b, ledger-c",
		moveSlots + "1 --to ledger-b --pause-limit 1ms":             "whole seconds",
		moveSlots + "1 --to ledger-b" + viewer:                      "vera",
		"cells drain bank/accounts ledger-a" + viewer:               "vera",
		"cells drain bank/accounts ledger-a --to ledger-a":          "into itself",
		"cells pin bank/accounts 7 --to ledger-x":                   "has no cell",
		"cells add bank/accounts ledger-a --home south-1":           "differ from --home",
		"cells pin bank/accounts 7 --to ledger-b --pause-limit 1ms": "whole seconds",
		"cells add bank/accounts Ledger":                            "Invalid value",
		"remove protection bank/ledger-a-db":                        "tripodctl cells drain bank/accounts ledger-a",
	} {
		expect(t, line, 1, pattern)
	}
	for line, pattern := range map[string]string{
		moveSlots + "390-409 --to ledger-c":           `ledger-a +ledger-c +10 +390-399\nledger-b +ledger-c +10 +400-409`,
		"cells rebalance bank/accounts":               "already has its share",
		"cells drain bank/accounts ledger-c":          `ledger-c +ledger-a +100 +800-899`,
		"cells add bank/accounts ledger-d --weight 5": `ledger-c +ledger-d +100 +900-999`,
		"cells pin bank/accounts 007 --to ledger-c":   `(?s)key 7 .*ledger-a +ledger-c +1 +1000`,
		"cells drain bank/accounts ledger-c -o json":  `"slots": "900-999"`,
	} {
		expect(t, line+" --dry-run", 0, pattern)
	}
	awaitOutput(t, showCells+" -o jsonpath=<{.metadata.generation}>", "<1>")
	expect(t, "runs -n bank", 0, "no recovery runs")
}

func runName(output string) string {
	return regexp.MustCompile(`(?m)^run (\S+)$`).FindStringSubmatch(output)[1]
}

func (f trafficFleet) testAbortAndRetry(t *testing.T) {
	const drain = "cells drain bank/accounts ledger-c --timeout 2m"
	f.agents["north-2"].StallCopy.Store(true)
	watch, first := startWatch(t, showCells, "800-999"), start(t.Context(), drain)
	watch.await(t, `900-999 +ledger-c +ledger-b +Copying +40000 of about 120000`)
	first.await(t, `30% of about 120000 rows`)
	name := runName(expect(t, drain+" --detach", 0, "already in progress"))
	expect(t, moveSlots+"900 --to ledger-c", 2, "run "+name+" is already moving slots")
	expect(t, "cells locate bank/accounts 950", 0, "open, moving to ledger-b")
	expect(t, "run abort "+name, 0, `(?s)800-899 +ledger-c +ledger-a +Moved +120000 +- +\d.*900-999 +ledger-c +ledger-b +Returned`)
	first.finish(t, 2, "tripodctl run retry")

	f.agents["north-2"].StallCopy.Store(false)
	if out := expect(t, "run retry --timeout 2m "+name, 0, `900-999 +ledger-c +ledger-b +Moved`); strings.Contains(out, "800-899") {
		t.Errorf("the retry repeated a completed move:\n%s", out)
	}
	expect(t, "run retry "+name, 0, "have already moved")
	expect(t, drain, 0, "already empty")
	watch.await(t, `(?s)ledger-c +Draining +True +south-1 +south-1 +- +0%.*OLD-ROWS-IN`)
	expect(t, "runs", 0, `MoveSlots +bank/accounts +ledger-c +ledger-b +Completed +- +- `)
	awaitOutput(t, "report "+name, `(?s)verified; this run moved rows between shards.*digest`)
	awaitOutput(t, "evidence verify "+name, `yes +- +- `)
	awaitOutput(t, "compliance -n bank -o json", `(?s)("moveCount": 0.*){3}`)
}

func testCellManual(t *testing.T) {
	expect(t, "cells add bank/accounts ledger-c --timeout 2m", 0, "Completed")
	for _, block := range manual.Commands(t, "cells", "") {
		for line := range strings.Lines(block) {
			t.Logf("%s%s", line, expect(t, line, 0, "."))
			if out := expect(t, line, 0, "."); strings.Contains(out, "Completed") {
				t.Errorf("%sstarted a second run:\n%s", line, out)
			}
		}
	}
	expect(t, "cells locate bank/accounts 4711", 0, `1000 +ledger-c .*pinned`)
	t.Log(expect(t, showCells, 0, `ledger-d +Draining .* 0%`))
}

func (f trafficFleet) testApprovedMove(t *testing.T) {
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: tom, namespace: bank},
  roleRef: {kind: ClusterRole, name: "tripod:team"}, subjects: [{kind: User, name: tom}]}`))
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: clusters, namespace: bank},
  rules: [{apiGroups: [tripod.dev], resources: [clusters], verbs: [use]}]}`))
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: clusters, namespace: bank},
  roleRef: {kind: Role, name: clusters}, subjects: [{kind: User, name: tom}]}`))
	k := &v1alpha1.KeySpace{ObjectMeta: metav1.ObjectMeta{Namespace: "bank", Name: "accounts"}}
	must(t, f.api.Patch(t.Context(), k, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"approvals":{"required":1}}}`))))
	// The requester needs a certificate of its own, because an administrator cannot approve the run of a user that it impersonates.
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	expect(t, "user-certificate tom --approve --out "+kubeconfig, 0, "")
	team := " --kubeconfig " + kubeconfig
	awaitOutput(t, "cells"+team, "bank/accounts +4 +True")
	awaitOutput(t, moveSlots+"0-9 --to ledger-b --dry-run"+team, "would accept")
	name := runName(expect(t, moveSlots+"0-9 --to ledger-b --until-asked"+team, 3, "tripodctl approve"))
	expect(t, "approve "+name, 0, "recorded")
	expect(t, "run -w --timeout 2m "+name+team, 0, `0-9 +ledger-a +ledger-b +Moved`)
}

func testReconciled(t *testing.T) {
	const reconciled = "cells reconciled bank/accounts"
	expect(t, reconciled, 0, "no possible loss")
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	expect(t, "user-certificate tom --approve --out "+kubeconfig, 0, "")
	name := runName(expect(t, "failover bank/ledger-a --to south-1 --timeout 1m --until-asked --kubeconfig "+kubeconfig, 3, "--accept-loss"))
	expect(t, "approve "+name+" --accept-loss unknown", 0, "recorded")
	row := `POSSIBLE-LOSS-IN.*\nledger-a .*` + name
	awaitOutput(t, showCells, row)
	t.Log(expect(t, showCells, 2, "sequence values may be issued again.*tripodctl "+reconciled))
	expect(t, reconciled+asUser(t, "vera"), 1, "vera")
	expect(t, reconciled, 0, row)
	expect(t, reconciled, 0, "no possible loss")
}

func (f trafficFleet) testRemove(t *testing.T) {
	expect(t, "cells remove bank/accounts --yes", 1, "docs/cell-applications.md")
	must(t, f.create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: single}}`))
	must(t, f.create(t, manual.Substitute(t, manual.Manifests(t, "cells", "Define a KeySpace")[0], "192.0.2.", "127.0.0.", "namespace: bank", "namespace: single",
		"30501", "30601", "north-1, weight: 2", "north-1, initialSlots: 0-999")))
	awaitOutput(t, "cells single/accounts", `ready +True`)
	expect(t, "cells remove single/accounts", 0, "--yes")
	expect(t, "cells remove single/accounts --yes", 0, "2/2")
	expect(t, "cells single/accounts", 1, "single/accounts")
	must(t, f.api.Get(t.Context(), client.ObjectKey{Namespace: "single", Name: "ledger-a-db"}, &v1alpha1.Dataset{}))
}
