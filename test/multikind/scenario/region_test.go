package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// regionTest is a bank with cells at real distances, whose users enter in the south.
type regionTest struct {
	*Bank
	*testing.T
	operators *Operators
	load      *cellload.Load
}

func operatorsAtRealDistances(t *testing.T, f *Fleet) *Operators {
	f.inject(t, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances})
	operators, err := f.RegisterOperators(t.Context(), t.TempDir())
	noError(t, err)
	return operators
}

// newRegionTest calls prepare before it starts the load. Two loads at once overload a machine with two slow cores.
func newRegionTest(t *testing.T, prepare ...func(*testing.T, *Bank)) regionTest {
	f := fleetForCells(t)
	b, err := f.DeployCells(t.Context(), true)
	noError(t, err)
	for _, step := range prepare {
		step(t, b)
	}

	r := regionTest{Bank: b, T: t}
	says(t, r.complaints("region", "check", "north"), "OperatorKeys")
	if t.Failed() {
		t.FailNow() // The disaster would take minutes, and its output would hide the cause.
	}
	r.operators = operatorsAtRealDistances(t, f)
	noError(t, r.operators.AwaitReady(t.Context()))
	r.load = b.Start(t.Context(), cellload.Config{PerSecond: transferRate}, northernCenters...)
	r.awaitWrites()
	return r
}

func (r regionTest) awaitWrites() {
	r.Helper()
	noError(r.T, r.AwaitTransfers(r.Context(), r.load, 30))
}

// returnRate is the number of transfers per second while the north returns. Its clusters, hub members and
// six replicas start at once, which leaves two cores no time for the full load.
const returnRate = 9

// reduceLoad returns the test with a load of returnRate.
func (r regionTest) reduceLoad() regionTest {
	r.load.Stop()
	r.load = r.Start(r.Context(), cellload.Config{PerSecond: returnRate}, northernCenters...)
	return r
}

func (r regionTest) cutNorth() {
	for _, center := range northernCenters {
		r.fleet.inject(r.T, fault.Fault{Kind: fault.Cut, Center: center, Peer: remoteCenter})
	}
}

func (r regionTest) powerNorth(kind fault.Kind) time.Time {
	r.Helper()
	at, err := r.fleet.PowerNorth(r.Context(), kind)
	noError(r.T, err)
	return at
}

func (r regionTest) run(operator string, arguments ...string) {
	r.Helper()
	out, err := r.operators.region(r.Context(), operator, arguments...)
	r.Log(out)
	noError(r.T, err)
}

// complaints returns all output of a command that must report a problem.
func (r regionTest) complaints(arguments ...string) string {
	r.Helper()
	out, err := r.fleet.prepare(r.Context(), "tripodctl", arguments...).CombinedOutput()
	if r.Logf("%s", out); err == nil {
		r.Errorf("tripodctl %v reports no problem", arguments)
	}
	return string(out)
}

// printGoal prints a benchmark row whose figure must not exceed a limit.
func printGoal(bench string, ours, limit float64, unit string) {
	report.Row{Bench: "region/" + bench, Ours: ours, Unit: unit, Better: report.Lower, Goal: &limit}.Print(os.Stdout)
}

// checkLoss requires that no cell has lost more than was shown, and returns the cells' losses.
func (r regionTest) checkLoss(bench string, stopped, confirmed time.Time) []CellLoss {
	r.Helper()
	losses, err := r.MeasureLoss(r.Context(), r.operators, stopped, confirmed)
	if noError(r.T, err); len(losses) != 3 {
		r.Fatalf("the statement lists %d cells, want 3", len(losses))
	}
	var excess, margin float64
	for _, l := range losses {
		r.Logf("%s: writes after %.1f s, %d transfers of %.2f s lost, %d s shown", l.Cell, l.ResumedSeconds, len(l.Lost), l.RealSeconds, l.ShownSeconds)
		excess, margin = max(excess, l.RealSeconds-float64(l.ShownSeconds)), max(margin, float64(l.ShownSeconds)-l.RealSeconds)
	}
	printGoal(bench+"/real-beyond-shown", excess, 0, "s")
	printGoal(bench+"/shown-beyond-real", margin, 5, "s")
	if excess > 0 {
		r.Error("a cell has lost more than the operators accepted")
	}
	return losses
}

// checkReturned requires the state from before the disaster.
func (r regionTest) checkReturned() {
	r.Helper()
	noError(r.T, r.AwaitReady(r.Context()))
	if displaced := r.Displaced(); len(displaced) > 0 {
		r.Errorf("these cells are not at home: %+v", displaced)
	}
	for _, cell := range r.keySpace.Status.Cells {
		var d v1alpha1.Dataset
		if noError(r.T, r.get(r.Context(), cell.Name+"-db", &d)); d.EffectiveProtection() != v1alpha1.ZeroLoss {
			r.Errorf("dataset %s has the protection %s", d.Name, d.EffectiveProtection())
		}
	}
	if members := must(r.T)(r.fleet.Tripodctl(r.Context(), "hub", "members")); len(regexp.MustCompile(`(?m)^(\S+ +){4}yes`).FindAllString(members, -1)) != 3 {
		r.Errorf("want three voters:\n%s", members)
	}
	r.awaitWrites()
}

// auditAfterLoss reconciles the cells, and requires that nothing is missing but what the disaster has lost.
func (r regionTest) auditAfterLoss(losses []CellLoss) {
	r.Helper()
	repaired, err := r.Reconcile(r.Context())
	noError(r.T, err)
	report, err := r.AuditAfterLoss(r.Context())
	noError(r.T, errors.Join(err, report.Err()))
	lost := 0
	for _, l := range losses {
		lost += len(l.Lost)
	}
	if r.Logf("%d repaired: %+v", repaired, report); report.Lost > lost {
		r.Errorf("%d transfers are lost, and only %d were missing after the recovery", report.Lost, lost)
	}
}

// withoutLogin returns an operator's flags, with a kubeconfig whose identity provider is lost.
func (r regionTest) withoutLogin(operator string) string {
	config, err := clientcmd.LoadFromFile(r.operators.kubeconfig(operator))
	noError(r.T, err)
	for name := range config.AuthInfos {
		config.AuthInfos[name] = &clientcmdapi.AuthInfo{Exec: &clientcmdapi.ExecConfig{APIVersion: "client.authentication.k8s.io/v1", Command: "false",
			InteractiveMode: clientcmdapi.NeverExecInteractiveMode}}
	}
	path := filepath.Join(r.TempDir(), "kubeconfig")
	noError(r.T, clientcmd.WriteToFile(*config, path))
	return r.operators.key(operator) + " --kubeconfig " + path + " <<<north"
}

func (r regionTest) followsTheWayBack() {
	r.Helper()
	defer r.operators.Approve(r.Context())()
	r.fleet.follows(r.T, "region", "Bring the region back")
	noError(r.T, r.fleet.skipAllHolds(r.Context()))
}

func TestS151TheNorthIsLostAndReturns(t *testing.T) {
	r := newRegionTest(t, moveSlotsSouth) // The audit then shows that moved slots survive the loss of their former owner.
	f, ctx := r.fleet, t.Context()
	f.follows(t, "region", "Prepare")
	stopped, err := r.LoseNorth(ctx)
	noError(t, err)
	noError(t, r.operators.AwaitSilence(ctx))
	says(t, f.follows(t, "region", "See what is down", "alice.key", r.withoutLogin("alice")), "STALE")
	f.follows(t, "region", "Declare the loss", "alice.key", r.withoutLogin("alice"))
	confirmed := time.Now()
	f.follows(t, "region", "Confirm the loss", "bob.key", r.withoutLogin("bob"))
	r.awaitWrites()
	losses := r.checkLoss("power-loss", stopped, confirmed)
	slowest := slices.MaxFunc(losses, func(a, b CellLoss) int { return cmp.Compare(a.ResumedSeconds, b.ResumedSeconds) })
	printGoal("confirmation-to-writes/3-cells", slowest.ResumedSeconds, 30, "s")
	commands := slices.Concat(manual.Commands(t, "region", "Declare the loss"), manual.Commands(t, "region", "Confirm the loss"))
	printGoal("commands", float64(strings.Count(strings.Join(commands, ""), "tripodctl ")), 2, "commands")
	says(t, r.complaints("apps"), "commits without a standby")
	says(t, r.complaints("cells", keySpaceName), "tripodctl cells reconciled")
	shown, err := r.operators.Status(ctx)
	noError(t, err)

	r = r.reduceLoad()
	r.powerNorth(fault.PowerOn)
	r.followsTheWayBack()
	r.checkReturned()
	if verified, err := f.verifyEvidence(ctx, shown.GetRun().GetName()); err != nil || !verified {
		t.Errorf("the evidence is verified: %t, %v", verified, err)
	}
	r.auditAfterLoss(losses)
}

// northernPrimaries returns the northern databases that accept sessions as primaries.
func (r regionTest) northernPrimaries(ctx context.Context, datasets []v1alpha1.Dataset) (running []string) {
	for _, d := range datasets {
		for _, cluster := range northernCenters {
			if conn, err := connectToPrimary(ctx, d.Member(cluster).Address); err == nil {
				conn.Close(ctx)
				running = append(running, d.Name+" in "+cluster)
			}
		}
	}
	return running
}

func TestS152AFalseStatement(t *testing.T) {
	r := newRegionTest(t)
	f, ctx := r.fleet, t.Context()
	hub, err := f.API()
	noError(t, err)
	var datasets v1alpha1.DatasetList
	noError(t, hub.List(ctx, &datasets))
	_, err = r.operators.region(ctx, "alice", "declare-lost", "north", "--yes")
	says(t, fmt.Sprint(err), "hub-north-1", "hub-north-2")

	// The north has the quorum, and takes the southern cell over.
	r.cutNorth()
	northern := r.Start(ctx, cellload.Config{PerSecond: 15}, remoteCenter)
	noError(t, r.AwaitTransfers(ctx, northern, 10))
	must(t)(f.Kubectl(ctx, nil, "--context", "hub", "-n", "default", "create", "configmap", "edited", "--from-literal", "where=only-in-the-north"))
	noError(t, r.operators.AwaitSilence(ctx))
	r.run("alice", "declare-lost", "north", "--yes")
	r.run("bob", "confirm-lost", "north", "--yes")
	r.awaitWrites()
	noError(t, r.AwaitTransfers(ctx, northern, 10))
	written := northern.Stop().Where(func(t cellload.Transfer) bool { return t.Acknowledged })
	if running := r.northernPrimaries(ctx, datasets.Items); len(running) != 3 {
		t.Fatalf("the northern primaries are %v, want one for each cell", running)
	}

	f.inject(t, fault.Fault{Kind: fault.Heal})
	healed := time.Now()
	noError(t, f.await(ctx, time.Minute, "the north has stopped", func(ctx context.Context) (string, error) {
		return strings.Join(r.northernPrimaries(ctx, datasets.Items), ", "), nil
	}))
	t.Logf("the north stopped %.1f s after the link had returned", time.Since(healed).Seconds())
	f.leftBehind(t)
	r = r.reduceLoad()
	t.Log(must(t)(r.operators.Return(ctx)))
	r.checkReturned()

	says(t, must(t)(f.Tripodctl(ctx, "region", "saved-objects", "--hub", f.address("north-1"))), "only-in-the-north")
	for _, cell := range r.keySpace.Status.Cells {
		own := r.OfCell(written, cell.Name)
		saved := f.kubectlIn(t, own[len(own)-1].Cluster, "", "-n", cells.Namespace, "exec", cell.Name+"-db-0", "--",
			"/tripod/tripod-guard", "saved", "query", "--", "psql", "-d", cells.Database, "-c", "SELECT transfer FROM entries")
		if missing := own.Where(func(t cellload.Transfer) bool { return !strings.Contains(saved, t.ID) }); len(missing) > 0 {
			t.Errorf("the saved data of %s lacks %d of the %d transfers that the north acknowledged", cell.Name, len(missing), len(own))
		}
	}
	losses := []CellLoss{{Lost: written}}
	r.auditAfterLoss(losses)
}

func TestS153TheNorthIsEvacuated(t *testing.T) {
	r := newRegionTest(t)
	stopApproving := r.operators.Approve(t.Context())
	r.fleet.follows(t, "region", "Rehearse")
	stopApproving()
	stopped := r.powerNorth(fault.PowerOff)
	noError(t, r.AwaitTransfers(t.Context(), r.load, 120)) // this outlasts every lease
	if failed := r.load.Transfers().Where(func(t cellload.Transfer) bool { return t.Sent.After(stopped) }).Failed(); len(failed) > 0 {
		t.Errorf("%d requests failed after the north was switched off: %s", len(failed), failed[0].FirstError)
	}
	must(t)(r.fleet.Kubectl(t.Context(), nil, "--context", "hub", "-n", "default", "create", "configmap", "written-without-the-north"))
	r = r.reduceLoad()
	r.powerNorth(fault.PowerOn)
	r.followsTheWayBack()
	r.checkReturned()
	report, err := r.Audit(t.Context())
	noError(t, err)
	printGoal("planned/lost", float64(report.Lost), 0, "transfers")
	noError(t, report.Err())
}

func TestS154AnInterruptedRecoveryAndARebuiltNorth(t *testing.T) {
	r := newRegionTest(t)
	f, ctx := r.fleet, t.Context()
	restartSurvivor := func() {
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: remoteCenter})
		f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: remoteCenter})
	}
	northern := r.Start(ctx, cellload.Config{PerSecond: 15}, remoteCenter)
	r.cutNorth()
	noError(t, r.AwaitTransfers(ctx, northern, 10))
	northern.Stop()
	stopped := r.powerNorth(fault.PowerOff)
	noError(t, r.operators.AwaitSilence(ctx))
	r.run("alice", "declare-lost", "north", "--yes", "--stopped-at", stopped.Format(time.RFC3339Nano))

	restartSurvivor()
	confirmed := time.Now()
	noError(t, f.await(ctx, 2*time.Minute, "the recovery has begun", func(ctx context.Context) (string, error) {
		_, interrupted := r.operators.region(ctx, "bob", "confirm-lost", "north", "--yes", "--timeout", "100ms")
		if shown, err := r.operators.Status(ctx); shown.GetRun() == nil {
			return fmt.Sprint(interrupted, err), nil
		}
		return "", nil
	}))
	restartSurvivor()
	r.run("bob", "confirm-lost", "north")
	r.awaitWrites()
	losses := r.checkLoss("cut-before-power-loss", stopped, confirmed)

	r = r.reduceLoad()
	for _, center := range northernCenters {
		noError(t, os.RemoveAll(filepath.Join(f.Lab.Folder(center), "lib")))
	}
	must(t)(f.Tripodctl(ctx, "region", "return", "north", "--detach"))
	noError(t, os.Remove(f.Lab.Kubeconfig())) // the new clusters have new CAs
	noError(t, f.Repair(ctx))
	noError(t, f.await(ctx, 2*time.Minute, "the return waits for the northern gateways", func(ctx context.Context) (string, error) {
		shown, err := r.operators.Status(ctx)
		if message := shown.GetRun().GetMessage(); !strings.Contains(message, "cannot be routed in cluster north-") {
			return "it says: " + message, err
		}
		return "", nil
	}))
	noError(t, f.AddGateways(ctx))
	t.Log(must(t)(r.operators.Return(ctx)))
	r.checkReturned()
	r.auditAfterLoss(losses)
}

func TestS155ARegionWithManyApplications(t *testing.T) {
	const applications = 200
	f, ctx := fleetForCells(t), t.Context()
	stock := bookStock{count: applications, centers: []string{"north-1", remoteCenter}, broken: -1}
	deployLibrary(t, f, stock, nil)
	r := regionTest{Bank: &Bank{fleet: f}, T: t, operators: operatorsAtRealDistances(t, f)}
	r.powerNorth(fault.PowerOff)
	noError(t, r.operators.AwaitSilence(ctx))
	must(t)(r.operators.region(ctx, "alice", "declare-lost", "north", "--yes", "--plan", library))
	confirmed := time.Now()
	must(t)(r.operators.region(ctx, "bob", "confirm-lost", "north", "--yes"))
	for i := range applications {
		client := f.newWriters(func(center string) string { return f.bookAddress(center, i) })
		if client.try(ctx, remoteCenter, 0); client.count(remoteCenter) == 0 {
			t.Errorf("%s accepts no write", bookName(i))
		}
	}
	// The drivers promote and probe all applications at once.
	printGoal("confirmation-to-writes/200-applications", seconds(time.Since(confirmed)-2*bookTakes), 60, "s")
}

func TestS156TheOfflineRoute(t *testing.T) {
	r := newRegionTest(t)
	f, ctx := r.fleet, t.Context()
	r.powerNorth(fault.PowerOff)
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: remoteCenter})
	f.begin(t, []operator{{"alice", r.operators.key("alice")}, {"bob", r.operators.key("bob")}}, "recover --lost hub-north-1,hub-north-2", 2)
	noError(t, f.await(ctx, 2*time.Minute, "the hub serves", func(ctx context.Context) (string, error) {
		_, err := f.Tripodctl(ctx, "runs")
		return "", err
	}))
	run := f.order(t, "failover", "--from-region", "north", "--to", "south")
	awaitQuestion := func(step string) {
		noError(t, f.await(ctx, 2*time.Minute, run+" shows a loss, and asks for "+step, func(ctx context.Context) (string, error) {
			current, err := f.recoveryRun(ctx, run)
			if err != nil {
				return "", err
			}
			if _, asked := current.Question(step); !asked || !current.Status.Loss.Possible || step == v1alpha1.StepAttest && current.Status.Progress.Stuck < 2 {
				return "it says: " + current.Status.Message, nil
			}
			return "", nil
		}))
	}
	awaitQuestion(v1alpha1.StepApprove)
	must(t)(f.Tripodctl(ctx, "approve", run, "--accept-loss", "unknown", "--kubeconfig", r.operators.kubeconfig("bob")))
	awaitQuestion(v1alpha1.StepAttest)
	versions := func() string {
		return must(t)(f.Kubectl(ctx, nil, "--context", "hub", "get", "recoveryruns", "-o", "jsonpath={.items[*].metadata.resourceVersion}"))
	}
	before := versions()
	noError(t, f.Throughout(ctx, 20*time.Second, "the waiting runs write nothing", func(context.Context) (string, error) {
		return strings.TrimPrefix(versions(), before), nil
	}))
	for _, name := range []string{"alice", "bob"} {
		must(t)(f.Tripodctl(ctx, "attest", run, "--powered-off", "north", "--kubeconfig", r.operators.kubeconfig(name)))
	}
	for _, cell := range []string{"ledger-a", "ledger-b", "ledger-c"} {
		offered, command := regexp.MustCompile(`tripodctl approve commit-alone\.\w+\.`+cell+`-db\.\d+`), ""
		noError(t, f.await(ctx, 2*time.Minute, cell+" offers to commit alone", func(context.Context) (string, error) {
			if command = offered.FindString(r.complaints("apps")); command == "" {
				return "tripodctl apps shows no such command", nil
			}
			return "", nil
		}))
		f.runExample(t, command)
	}
	r.awaitWrites()
}

func TestS157ARegionWithOtherDrivers(t *testing.T) {
	f, ctx := mariadbFleet(t), t.Context()
	t.Cleanup(func() { discardLab(t) })
	volume, shop := deployScribe(t, f, "", "data"), newTenant(t, f, "shop")
	volume.switchover(scribeAway)
	shop.deploy("north-1", "greeting=north")
	f.kubectlIn(t, "north-1", "", "label", "namespace", shop.namespace, v1alpha1.LabelHubNamespace+"=true")
	shop.protect("storefront", strings.Replace(storefrontStandby, "mirror.example.test/tripod", "tripod.dev", 1))
	shop.is("storefront", v1alpha1.ConditionStandbyReady, "True", "north-1")
	r := regionTest{Bank: &Bank{fleet: f}, T: t, operators: operatorsAtRealDistances(t, f)}
	ledger, home := mariadbBusiness(t, f, false), "north-1"
	noError(t, ledger.AwaitTransfers(ctx, 50, time.Minute))

	f.inject(t, fault.Fault{Kind: fault.Stop, Process: center.Storage, Center: remoteCenter})
	volume.await(t, scribeAway, 50) // the south never receives these lines
	r.powerNorth(fault.PowerOff)
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: center.Storage, Center: remoteCenter})
	noError(t, r.operators.AwaitSilence(ctx))
	r.run("alice", "declare-lost", "north", "--yes")
	r.run("bob", "confirm-lost", "north", "--yes", "--timeout", "2m")
	noError(t, ledger.AwaitTransfers(ctx, 50, time.Minute))
	volume.await(t, remoteCenter, 50)
	shop.has(remoteCenter, podsOfShop, "Running")
	shop.deploy(remoteCenter, "greeting=south")
	held := volume.lines(remoteCenter, 0)
	lost := slices.DeleteFunc(volume.acknowledged(scribeAway), func(w written) bool { return slices.Contains(held, w.line) })

	r.powerNorth(fault.PowerOn)
	must(t)(f.Tripodctl(ctx, "region", "return", "north", "--detach"))
	volume.keepsAside(scribeAway, remoteCenter, lost)
	t.Log(must(t)(r.operators.Return(ctx)))
	f.awaitPrimary(t, home)
	noError(t, ledger.AwaitTransfers(ctx, 50, time.Minute))
	volume.await(t, scribeAway, 50)
	shop.has(home, podsOfShop, "Running")
	shop.has(home, greetingOf, "south")
	says(t, f.kubectlIn(t, home, "", "-n", shop.namespace, "get", "secrets", "-l", "tripod.dev/standby-saved", "-o", "yaml"), "configmaps/storefront")
}
