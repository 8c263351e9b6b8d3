package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S47: docs/upgrade.md, from every released commit.
func TestS47UpgradeAndBack(t *testing.T) {
	record(t)
	releases, err := filepath.Glob(folder + "/test/released/*/kinds.tsv")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release is known: %v", err)
	}
	for _, file := range releases {
		commit := filepath.Base(filepath.Dir(file))
		t.Run(commit, func(t *testing.T) { bootRelease(t, commit).play() })
	}
}

// nextGuard is the image of the current commit's guard in a fleet that was booted on a release.
const nextGuard = "tripod.dev/guard:next"

// version is a folder of Tripod's programs, and the flags with which its tripodctl replaces an agent.
type version struct{ programs, agentFlags string }

// upgrade is a fleet that was born on a released version.
type upgrade struct {
	*Fleet
	t         *testing.T
	old, next version
	clients   *Business
	step      int
	// awaitClients returns when the application is healthy and its clients succeed.
	awaitClients func()
}

func (u *upgrade) play() {
	t := u.t
	_, _, before := u.pair(t)
	placed, err := u.placedObjects(t.Context())
	noError(t, err)
	u.startClients()
	u.operatedBy(u.next)
	level := u.hubStatus(t).GetLevel()
	began := traffic.Monotonic()

	u.member("south-1", u.next)
	u.leader("south-1")
	u.agent("south-1", u.next)
	u.leader("north-1")
	u.member("north-2", u.next)
	u.agent("north-1", u.next)
	u.leader("north-2")

	u.agent("north-1", u.old)
	u.member("south-1", u.old)
	u.member("north-2", u.old)
	u.agent("south-1", u.old)

	for _, c := range u.Lab.Centers() {
		u.member(c.Name, u.next)
	}
	u.downgrade("south-1", level)
	for _, c := range u.Lab.Centers() {
		u.agent(c.Name, u.next)
	}

	u.clients.longest, err = u.clients.longestPause(began)
	noError(t, err)
	t.Logf("the longest pause of writes in %d steps was %v", u.step, u.clients.longest)
	if _, _, after := u.pair(t); after.Status.Epoch != before.Status.Epoch || len(u.newRuns(t, nil)) > 0 {
		t.Errorf("from epoch %d to %d, with the runs %v: want no role change", before.Status.Epoch, after.Status.Epoch, u.newRuns(t, nil))
	}
	nothingDeleted(t, u.Fleet, placed)
	u.guards(before.Status.Epoch)
	u.operatedBy(u.old)
	audit(t, u.clients)
}

// startClients starts the traffic of the PostgreSQL ledger.
func (u *upgrade) startClients() {
	t := u.t
	var err error
	u.clients, err = u.OpenBusiness(t.Context(), t.TempDir(), "upgrade")
	noError(t, err)
	u.clients.Start(t.Context())
	measured(t, u.clients, "pay")
	u.begin(u.awaitLedger)
}

func (u *upgrade) awaitLedger() {
	t, ctx := u.t, u.t.Context()
	noError(t, u.AwaitPlacements(ctx, 2*time.Minute))
	noError(t, u.AwaitApplication(ctx, 2*time.Minute))
	noError(t, u.clients.AwaitTransfers(ctx, 20, time.Minute))
}

// begin creates the placement that works changes, and checks the fleet before its upgrade.
func (u *upgrade) begin(awaitClients func()) {
	u.awaitClients = awaitClients
	must(u.t)(u.create(u.t, `{apiVersion: v1, kind: Namespace, metadata: {name: mixed}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Placement, metadata: {name: notes, namespace: mixed},
 spec: {resources: [{apiVersion: v1, kind: ConfigMap, labelSelector: {matchLabels: {by: notes}}}]}}`))
	u.works("the release runs")
}

// operatedBy asks the hub with the tripodctl of another version. Exit code 2 is a report, too.
func (u *upgrade) operatedBy(v version) {
	for command, want := range map[string]string{"clusters": "south-1", "apps": "ledger", "preflight pay/ledger": "north-", "hub status": "hub-north-2"} {
		tripodctl := u.prepare(u.t.Context(), "tripodctl", strings.Fields(command)...)
		tripodctl.Path = filepath.Join(v.programs, "tripodctl")
		if out, err := tripodctl.CombinedOutput(); err != nil && tripodctl.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), want) {
			u.t.Errorf("%s %s: %v: %s", tripodctl.Path, command, err, out)
		}
	}
}

func buildRelease(t *testing.T, commit string) string {
	return must(t)(BuildRelease(t.Context(), must(t)(filepath.Abs(folder+"/bin")), commit))
}

func installRelease(t *testing.T, released string) string {
	installed := must(t)(InstallRelease(must(t)(filepath.Abs(folder+"/bin")), released))
	t.Cleanup(func() { os.RemoveAll(installed) })
	return installed
}

// bootRelease boots a released commit with the PostgreSQL ledger.
func bootRelease(t *testing.T, commit string) *upgrade {
	u := bootEmptyRelease(t, commit)
	noError(t, u.DeployOnRelease(t.Context()))
	return u
}

func bootEmptyRelease(t *testing.T, commit string) *upgrade {
	bin := must(t)(filepath.Abs(folder + "/bin"))
	u := &upgrade{t: t, old: version{buildRelease(t, commit), "--rejoin --image tripod.dev/agent:dev"},
		next: version{bin, "--upgrade --reset-values --image tripod.dev/agent:next"}}
	u.Fleet = bootEmpty(t, installRelease(t, u.old.programs))
	for _, program := range []string{"agent", "guard"} {
		noError(t, u.Lab.LoadImage(t.Context(), "tripod.dev/"+program+":next", filepath.Join(bin, "tripod-"+program)))
	}
	return u
}

// bootOwn boots a fleet with the ledger for one scenario alone, in the shared lab's place.
func bootOwn(t *testing.T, programs string, params ledger.Params) *Fleet {
	f := bootEmpty(t, programs)
	noError(t, f.deploy(t.Context(), params))
	return f
}

// bootEmpty does the same without an application.
func bootEmpty(t *testing.T, programs string) *Fleet {
	discardLab(t)
	t.Cleanup(func() { discardLab(t) })
	f, err := Boot(t.Context(), lab.Config{Name: labName(), BinDir: programs, Nodes: lab.NodesReal, NoProbes: true}, func(line string) { t.Log(line) })
	noError(t, err)
	return f
}

// discardLab takes the shared lab away, so that the next scenario boots a new one.
func discardLab(t *testing.T) {
	shared.once, shared.fleet, shared.err = sync.Once{}, nil, nil
	if !t.Failed() || os.Getenv("TRIPOD_KEEP_LAB") == "" {
		noError(t, lab.Down(context.WithoutCancel(t.Context()), "", labName(), func(string) {}))
	}
}

func (v version) install(t *testing.T, program, into string) {
	noError(t, installProgram(v.programs, program, into))
}

func (u *upgrade) replaceMember(at string, v version) error {
	v.install(u.t, "tripod-hub", u.config.BinDir)
	noError(u.t, u.Lab.ReplaceHubMember(u.t.Context(), at))
	u.forget()
	return u.Lab.AwaitHub(u.t.Context())
}

func (u *upgrade) member(at string, v version) {
	noError(u.t, u.replaceMember(at, v))
	u.works("the hub member in " + at + " runs " + v.programs)
}

func (u *upgrade) leader(at string) {
	noError(u.t, u.LeadFrom(u.t.Context(), at))
	u.works("the hub is led from " + at)
}

// agent applies the manifest that the version's own tripodctl prints.
func (u *upgrade) agent(cluster string, v version) {
	t, ctx := u.t, u.t.Context()
	v.install(t, "tripodctl", u.config.BinDir)
	command := fmt.Sprintf("agent-manifest %s %s --agent-address %s:%d", cluster, v.agentFlags, u.address(cluster), center.AgentPort)
	manifest := must(t)(u.Tripodctl(ctx, strings.Fields(command)...))
	must(t)(u.Kubectl(ctx, strings.NewReader(manifest), "--context", "direct-"+cluster, "apply", "--server-side", "--force-conflicts", "-f", "-"))
	must(t)(u.Kubectl(ctx, nil, "--context", "direct-"+cluster, "-n", "tripod-system", "rollout", "status", "deployment/tripod-agent", "--timeout", "3m"))
	u.works("the agent of " + cluster + " runs " + v.programs)
}

// downgrade starts the released binary on one member of a fully upgraded hub. The binary must
// refuse to run if the upgrade has raised the level of the command set, and must work otherwise.
func (u *upgrade) downgrade(at string, releasedLevel uint32) {
	if u.awaitLevel() == releasedLevel {
		u.member(at, u.old)
	} else {
		saysError(u.t, u.replaceMember(at, u.old), "install the tripod-hub that the other members run")
	}
	u.member(at, u.next)
}

// awaitLevel returns the level of the hub's command set once it has risen as far as it can.
func (u *upgrade) awaitLevel() uint32 {
	noError(u.t, u.await(u.t.Context(), 90*time.Second, "the hub has raised its level as far as it can", func(ctx context.Context) (string, error) {
		status, err := u.askHub(ctx, "")
		return status.GetLevelWaits(), err
	}))
	return u.hubStatus(u.t).GetLevel()
}

// guards gives the database new guards, which takes the one switchover of a rollout.
func (u *upgrade) guards(epoch int64) {
	t := u.t
	must(t)(u.atHub(t, "-n", "pay", "set", "image", "statefulset/ledger-db", "guard="+nextGuard))
	u.awaitNextGuard("pay", "ledger-db-0")
	u.works("the guards are new")
	if _, _, d := u.pair(t); d.Status.Epoch != epoch+1 {
		t.Errorf("from epoch %d to %d: want one switchover for the guards", epoch, d.Status.Epoch)
	}
}

func (u *upgrade) awaitNextGuard(namespace, pod string) {
	u.everywhere(5*time.Minute, nextGuard+" Running", "-n", namespace, "get", "pod", pod, "-o", "jsonpath={.spec.initContainers[0].image} {.status.phase}")
}

// works changes one placed object, adds one and deletes one, replaces a whole placement, and
// wants all of that in every cluster, while the application's clients go on.
func (u *upgrade) works(now string) {
	t, ctx := u.t, u.t.Context()
	u.step++
	t.Logf("%s step %d: %s", time.Now().Format(time.TimeOnly), u.step, now)
	objects := fmt.Sprintf(`---
{apiVersion: v1, kind: ConfigMap, metadata: {name: changed, labels: {by: notes}}, data: {step: "%[1]d"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: new-%[1]d, labels: {by: notes}}, data: {step: "%[1]d"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: own-%[1]d, labels: {by: own}}, data: {step: "%[1]d"}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Placement, metadata: {name: own-%[1]d}, spec: {resources: [{apiVersion: v1, kind: ConfigMap, name: own-%[1]d}]}}`, u.step)
	noError(t, u.awaitEvery(ctx, time.Second, time.Minute, "the hub takes the changes", func(ctx context.Context) (string, error) {
		if _, err := u.Kubectl(ctx, strings.NewReader(objects), "--context", "hub", "-n", "mixed", "apply", "--server-side", "-f", "-"); err != nil {
			return "", err
		}
		_, err := u.atHub(t, "-n", "mixed", "delete", "--ignore-not-found", "--wait=false", fmt.Sprint("configmap/new-", u.step-1),
			fmt.Sprint("placement/own-", u.step-1))
		return "", err
	}))
	u.everywhere(90*time.Second, fmt.Sprintf("changed=%[1]d new-%[1]d=%[1]d own-%[1]d=%[1]d ", u.step),
		"-n", "mixed", "get", "configmaps", "-l", "by", "-o", "jsonpath={range .items[*]}{.metadata.name}={.data.step} {end}")
	noError(t, u.AwaitClusters(ctx))
	u.awaitClients()
}

// everywhere waits until kubectl prints want in every cluster.
func (u *upgrade) everywhere(limit time.Duration, want string, arguments ...string) {
	u.t.Helper()
	for _, c := range u.Lab.Centers() {
		noError(u.t, u.awaitEvery(u.t.Context(), time.Second, limit, c.Name+" has "+want, func(ctx context.Context) (string, error) {
			got, err := u.Kubectl(ctx, nil, append([]string{"--context", "direct-" + c.Name}, arguments...)...)
			if got != want {
				return "it has " + got, err
			}
			return "", err
		}))
	}
}
