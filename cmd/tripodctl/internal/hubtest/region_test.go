package hubtest

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/routeagent"
)

// regionFleet is a real hub with its majority in the north, and three simulated agents.
type regionFleet struct {
	trafficFleet
	south *hubprocess.Member
	north []*hubprocess.Member
	keys  string
}

func TestTheLossOfARegion(t *testing.T) {
	exhaustive.Only(t)
	f := startRegionFleet(t)
	f.registerOperators(t)
	expect(t, f.as("alice", "declare-lost"), 1, `(?s)nothing was changed.*hub-b answers.*hub-c answers`)
	f.loseNorth(t)
	f.checkUnusableStatements(t)
	f.checkNorthAnswersAtRestart(t)

	confirmation := start(t.Context(), f.as("bob", "confirm-lost"))
	restart(t, f.south)
	confirmation.finish(t, 0, `BOTH REGIONS WILL ACCEPT WRITES`)
	expect(t, f.as("bob", "confirm-lost"), 0, `Run region-loss-`)
	expect(t, f.as("alice", "declare-lost"), 1, `already declared lost`)
	loss := f.checkOnlyTheHubRecordsAStatement(t)
	f.returnNorth(t)
	f.checkStatementWorksOnce(t, loss)
}

func startRegionFleet(t *testing.T) regionFleet {
	south, err := hubprocess.Alone(t.TempDir())
	must(t, err)
	members := south.StartNorthernPeers(t)
	startHub(t, south)
	api, err := new(hubconn.Connection).Client()
	must(t, err)
	f := regionFleet{trafficFleet{api, map[string]*routeagent.Agent{}}, south, members[1:], t.TempDir()}
	f.startClusters(t, members)
	return f
}

func restart(t *testing.T, member *hubprocess.Member) {
	t.Helper()
	member.AwaitExit(t)
	must(t, member.Start())
}

func (f regionFleet) key(operator string) string { return filepath.Join(f.keys, operator) }

func (f regionFleet) as(operator, command string) string {
	return fmt.Sprintf("region %s NORTH --yes --key %s", command, f.key(operator))
}

func (f regionFleet) awaitStatus(t *testing.T, pattern string) {
	t.Helper()
	awaitOutput(t, "region status --key "+f.key("alice"), pattern)
}

func (f regionFleet) registerOperators(t *testing.T) {
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: signer},
  rules: [{apiGroups: [tripod.dev], resources: [members], verbs: [sign]}]}`))
	must(t, f.create(t, `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: signers},
  roleRef: {kind: ClusterRole, name: signer}, subjects: [{kind: Group, name: signers}]}`))
	awaitOutput(t, "region check north", `(?s)NOT ready.*OperatorKeys`)
	for _, name := range []string{"alice", "bob", "former"} {
		expect(t, fmt.Sprintf("user-certificate %s --group signers --out %s.kubeconfig --approve", name, f.key(name)), 0, ``)
		expect(t, "hub operator-key new "+f.key(name), 0, ``)
		expect(t, fmt.Sprintf("hub operator-key register %s --kubeconfig %[1]s.kubeconfig", f.key(name)), 0, name)
	}
	expect(t, "hub operator-key remove bob --kubeconfig "+f.key("former")+".kubeconfig", 1, `delete`)
	expect(t, "hub operator-key remove former", 0, `alice, bob`)
	awaitOutput(t, "region check north", `could lose region north now`)
}

// loseNorth lets the north commit an object that the south never receives.
func (f regionFleet) loseNorth(t *testing.T) {
	f.south.Kill()
	t.Setenv("TRIPOD_HUB", f.north[0].Address)
	api, err := new(hubconn.Connection).Client()
	must(t, err)
	hubprocess.Eventually(t, time.Minute, "the north writes alone", func(context.Context) error {
		return trafficFleet{api: api}.create(t, `{apiVersion: v1, kind: Secret, metadata: {namespace: default, generateName: only-in-the-north-}}`)
	})
	t.Setenv("TRIPOD_HUB", f.south.Address)
	for i, member := range f.north {
		member.Kill()
		f.agents[fmt.Sprint("north-", i+1)].Stop()
	}
	must(t, f.south.Start())
	f.awaitStatus(t, `(?s)STALE.*hub-b +north +DOWN.*Next: tripodctl region declare-lost north`)
	expect(t, "apps", 1, `tripodctl region status`)
}

func (f regionFleet) checkUnusableStatements(t *testing.T) {
	file, declare := filepath.Join(f.south.Data, "region-loss.json"), f.as("alice", "declare-lost")
	expect(t, f.as("former", "declare-lost"), 1, `not registered`)
	expect(t, declare+" --plan missing", 1, `no RecoveryPlan "missing"`)
	expect(t, declare+" --stopped-at 2999-01-01T00:00:00Z", 1, `in the future`)
	expect(t, declare+" --reason "+strings.Repeat("x", 1025), 1, `at most 1024 characters`)
	must(t, os.Mkdir(file, 0o700))
	expect(t, declare, 1, `cannot store the statement`)
	must(t, os.Remove(file))

	for _, damage := range []struct{ pattern, replacement, want string }{
		{`"expiresAt":"\d+`, `"expiresAt":"2001`, `has expired`},
		{`"expiresAt":"\d+`, `"expiresAt":"2999`, `alice`},
		{`"incarnation":1`, `"incarnation":7`, `has no statement`},
		{`"signatures".*`, ``, `has no statement`},
	} {
		expect(t, declare, 0, `A second operator must confirm`)
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(file, regexp.MustCompile(damage.pattern).ReplaceAll(text, []byte(damage.replacement)), 0o600))
		expect(t, f.as("bob", "confirm-lost"), 1, `tripodctl: .*`+damage.want)
	}
	expect(t, declare, 0, `BOTH REGIONS WILL ACCEPT WRITES`)
	expect(t, f.as("alice", "confirm-lost"), 3, `A second operator must confirm`)
}

// checkNorthAnswersAtRestart brings a northern address back after the second signature, at the last moment before the recovery.
func (f regionFleet) checkNorthAnswersAtRestart(t *testing.T) {
	confirmation := start(t.Context(), f.as("bob", "confirm-lost"))
	f.south.AwaitExit(t)
	raft, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(f.north[0].Address, "6445"))
	must(t, err)
	must(t, f.south.Start())
	confirmation.finish(t, 1, `nothing was changed: a hub member in region north accepts connections`)
	must(t, raft.Close())
	awaitOutput(t, f.as("alice", "declare-lost"), `A second operator must confirm`)
}

func (f regionFleet) checkOnlyTheHubRecordsAStatement(t *testing.T) *v1alpha1.RegionLoss {
	var runs v1alpha1.RecoveryRunList
	must(t, f.api.List(t.Context(), &runs))
	run := runs.Items[0]
	copied := &v1alpha1.RecoveryRun{Spec: run.Spec}
	signature := &v1alpha1.Approval{Spec: v1alpha1.ApprovalSpec{Run: run.Name, Step: v1alpha1.StepConfirmLoss, Decision: v1alpha1.DecisionApprove}}
	copied.Name, signature.Name = "copied", "unsigned"
	for _, err := range []error{f.api.Create(t.Context(), copied), f.api.Create(t.Context(), signature)} {
		if err == nil || !regexp.MustCompile(`must sign it|not waiting for an approval`).MatchString(err.Error()) {
			t.Errorf("want a refusal, got %v", err)
		}
	}
	return run.Spec.RegionLoss
}

func (f regionFleet) returnNorth(t *testing.T) {
	for i, member := range f.north {
		must(t, member.Start())
		routeagent.Start(t, fmt.Sprint("north-", i+1), f.south)
	}
	returning := start(t.Context(), "region return north --timeout 3m")
	for _, member := range f.north {
		restart(t, member)
	}
	returning.finish(t, 0, `Completed`)
	expect(t, "hub members", 0, `(?s)(yes.*){3}`)
	awaitOutput(t, "region saved-objects --hub "+f.north[0].Address, `name: only-in-the-north-`)
}

func (f regionFleet) checkStatementWorksOnce(t *testing.T, loss *v1alpha1.RegionLoss) {
	key, err := hubconn.ReadOperatorKey(f.key("bob"))
	must(t, err)
	regions, done, err := new(hubconn.Connection).Regions(key)
	must(t, err)
	defer done()
	_, err = regions.SignRegionLoss(t.Context(), &hubv1.SignRegionLossRequest{Id: statement.RegionID(loss), Signature: statement.SignRegion(loss, "bob", key).Value})
	if status.Code(err) != codes.NotFound {
		t.Errorf("a signature for the used statement returns %v", err)
	}
}
