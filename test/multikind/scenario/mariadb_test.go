package scenario

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/deploy/mariadb"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/traffic"
)

// onMariaDB is the shared fleet while its ledger is a MariaDB. That ledger has the names of the
// usual one, so the same steps and the same audit apply.
var onMariaDB *Fleet

func mariadbFleet(t *testing.T) *Fleet {
	t.Helper()
	record(t)
	start := time.Now()
	tell := func(line string) { fmt.Printf("%7.1fs  %s\n", time.Since(start).Seconds(), line) }
	if onMariaDB == nil || shared.fleet != onMariaDB {
		discardLab(t)
		bin := must(t)(filepath.Abs(cmp.Or(os.Getenv("TRIPOD_PROGRAMS"), folder+"/bin")))
		shared.fleet, shared.err = Boot(t.Context(), lab.Config{Name: labName(), BinDir: bin, Nodes: lab.NodesReal}, tell)
		onMariaDB = shared.fleet
		noError(t, shared.err)
		deployOnMariaDB(t, onMariaDB)
	}
	f := onMariaDB
	f.handTo(t, tell)
	noError(t, f.AwaitApplication(t.Context(), 3*time.Minute))
	return f
}

func deployOnMariaDB(t *testing.T, f *Fleet) {
	noError(t, f.Lab.LoadMariaDB(t.Context()))
	var clusters []ledger.Cluster
	for _, c := range f.Lab.Centers() {
		clusters = append(clusters, ledger.Cluster{Name: c.Name, Region: c.Region, Address: c.Address.String()})
	}
	manifests, err := mariadb.Render(clusters)
	noError(t, err)
	must(t)(f.Kubectl(t.Context(), strings.NewReader(string(manifests)), "--context", "hub", "apply", "--server-side", "-f", "-"))
}

// mariadbBusiness is business for that ledger.
func mariadbBusiness(t *testing.T, f *Fleet, cancels bool, changes ...func(*traffic.Config)) *Business {
	t.Helper()
	config, err := f.ledgerConfig(t.Context())
	noError(t, err)
	for _, change := range changes {
		change(&config)
	}
	config.MariaDB, config.NoCancel, config.Port, config.PoolerPort = true, !cancels, mariadb.Port, ""
	config.Dir, config.Run = filepath.Join(f.Lab.Folder(""), "journals"), fmt.Sprintf("%s-%d", filepath.Base(t.Name()), time.Now().UnixMilli())
	b := &Business{fleet: f, ledger: traffic.New(config)}
	noError(t, f.await(t.Context(), time.Minute, "the ledger is open", func(ctx context.Context) (string, error) { return "", b.ledger.Open(ctx) }))
	b.Start(t.Context())
	measured(t, b, "pay")
	return b
}

func TestS70MariaDBLosesPower(t *testing.T) {
	f := mariadbFleet(t)
	_, standby, _ := f.pair(t)
	b := mariadbBusiness(t, f, true)
	result, err := b.LosePrimary(t.Context(), false)
	noError(t, err)
	if result.Promoted != standby || !result.EvidenceVerified {
		t.Errorf("want %s promoted, with evidence: %+v", standby, result)
	}
	t.Logf("%+v", result)
	noError(t, b.Restore(t.Context(), result))
	f.remoteFollows(t)
	audit(t, b)
}

// cancelCommits cancels every commit of the ledger's clients in a center. Only the first commit of a group waits for the
// standby, and that need not be the commit of a client that cancels. The result is empty if one that has waited for a second keeps waiting.
func (f *Fleet) cancelCommits(ctx context.Context, center string, config traffic.Config) (obstacle string, _ error) {
	session, err := traffic.DialMariaDB(ctx, net.JoinHostPort(f.address(center), mariadb.Port), config)
	if err != nil {
		return "", err
	}
	defer session.HangUp()
	var committing string
	if err := session.QueryRowContext(ctx,
		"SELECT coalesce(group_concat(id SEPARATOR ' '), '') FROM information_schema.PROCESSLIST WHERE info = 'COMMIT'").Scan(&committing); err != nil {
		return "", err
	}
	for id := range strings.FieldsSeq(committing) {
		_, _ = session.ExecContext(ctx, "KILL QUERY "+id) // its client may have gone meanwhile
	}
	err = session.QueryRowContext(ctx, `SELECT IF(count(*) > 0, '', 'no killed commit waits') FROM information_schema.PROCESSLIST
		WHERE state LIKE 'Waiting for semi-sync%' AND time_ms > 1000 AND LOCATE(concat(' ', id, ' '), ' `+committing+` ')`).Scan(&obstacle)
	return obstacle, err
}

func TestS71MariaDBIsCutOff(t *testing.T) {
	f := mariadbFleet(t)
	// Without a stand-in, the failover finds no standby.
	setMinimum := func(ctx context.Context, replicas int) {
		must(t)(f.Kubectl(ctx, nil, "--context", "hub", "-n", "pay", "patch", "dset", "ledger-db", "--type", "merge", "-p",
			fmt.Sprintf(`{"spec":{"minimumReplicas":%d}}`, replicas)))
	}
	setMinimum(t.Context(), 1)
	t.Cleanup(func() { setMinimum(context.WithoutCancel(t.Context()), 2) })
	f.withoutStandIn(t)
	primary, standby, _ := f.pair(t)
	b := mariadbBusiness(t, f, true)
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	config, err := f.ledgerConfig(t.Context())
	noError(t, err)
	f.cut(t, [2]string{primary, standby})
	noError(t, f.await(t.Context(), time.Minute, "a commit keeps waiting after its KILL", func(ctx context.Context) (string, error) {
		return f.cancelCommits(ctx, primary, config)
	}))
	f.inject(t, fault.Fault{Kind: fault.Heal})
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	d, err := f.Dataset(t.Context(), primary, standby)
	noError(t, err)
	if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionWritesWait); c == nil || c.Reason != "Enforced" {
		t.Errorf("the condition WritesWait is %v", c)
	}

	noError(t, f.AwaitApplication(t.Context(), 2*time.Minute))
	noError(t, f.AwaitNoLossBeside(t.Context(), primary))
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	cut := f.cut(t, [2]string{primary, remoteCenter}, [2]string{primary, standby})
	noError(t, b.awaitAfter(t.Context(), cut.Monotonic, time.Minute))
	f.awaitPrimary(t, standby, primary)
	// The old primary has this backlog to catch up with, while the clients go on.
	noError(t, b.AwaitTransfers(t.Context(), 10000, 3*time.Minute))
	f.inject(t, fault.Fault{Kind: fault.Heal})
	f.settled(t, primary, standby)
	f.remoteFollows(t)
	audit(t, b)
}

func TestS72MariaDBSwitchesOverAndIsDrilled(t *testing.T) {
	f := mariadbFleet(t)
	primary, standby, _ := f.pair(t)
	b := mariadbBusiness(t, f, true)
	t.Run("switchover", func(t *testing.T) { completeSwitchover(t, b, primary, standby) })
	t.Run("drill", func(t *testing.T) { drillUnderLoad(t, b) })
	f.remoteFollows(t)
	audit(t, b)
}

func TestS72MariaDBRollsOutASettingAndNewPasswords(t *testing.T) {
	f := mariadbFleet(t)
	f.rollsUnder(t, mariadbBusiness(t, f, false), func(string) { f.changeSettingAndPasswords(t) })
	f.remoteFollows(t)
	if said := must(t)(f.Tripodctl(t.Context(), "preflight", "pay/ledger")); !strings.Contains(said, "TimeZones") ||
		strings.Contains(said, "has no named time zones") {
		t.Errorf("the preflight says:\n%s", said)
	}
}

// remoteFollows waits for the asynchronous copy. If that copy had received a commit that the
// standby had not, it waits for a person, who is played here.
func (f *Fleet) remoteFollows(t *testing.T) {
	t.Helper()
	f.rejoinsWithApproval(t, remoteCenter, 2*time.Minute)
}

// rejoinsWithApproval waits until a center's replica streams, and approves its re-clone if it has diverged.
func (f *Fleet) rejoinsWithApproval(t *testing.T, center string, timeout time.Duration) {
	t.Helper()
	approved := false
	noError(t, f.await(t.Context(), timeout, center+" follows", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil {
			return "", err
		}
		m := memberOf(d, center)
		if m != nil && m.State == v1alpha1.StateStreaming && m.Epoch == d.Status.Epoch {
			return "", nil
		}
		if m != nil && m.State == v1alpha1.StateDiverged && !approved {
			f.tell(m.Message)
			_, err = f.Tripodctl(ctx, "approve", v1alpha1.Discard{Namespace: d.Namespace, Dataset: d.Name, Cluster: center, Epoch: d.Status.Epoch}.Subject())
			approved = err == nil
		}
		return states(d), err
	}))
}
