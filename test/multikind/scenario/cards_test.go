package scenario

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

var cardsHosts = []string{"cardsdb", "cardsdb-0.cardsdb-hl"}

// cards is testdata/cards-database.yaml: a database, and an application that connects to it by two Service names.
type cards struct{ *shop }

func (f *Fleet) deployCards(t *testing.T, namespace string) cards {
	t.Helper()
	c := cards{&shop{Fleet: f, namespace: namespace}}
	f.clearsAway(t, namespace)
	t.Cleanup(func() {
		if t.Failed() {
			c.dump(t)
		}
		noError(t, f.Repair(context.WithoutCancel(t.Context())))
	})
	for _, center := range f.Lab.Centers() {
		f.kubectlIn(t, center.Name, "", "apply", "-f", folder+"/deploy/postgresql/folders.yaml")
	}
	manifests, err := os.ReadFile("testdata/cards-database.yaml")
	noError(t, err)
	f.kubectlIn(t, "north-1", strings.ReplaceAll(string(manifests), ": cards}", ": "+namespace+"}"), "apply", "-f", "-")
	c.kubectl(t, "direct-north-1", "rollout status statefulset/cardsdb --timeout 3m")
	return c
}

func (c cards) dump(t *testing.T) {
	commands := []string{"hub get gsvc -o yaml"}
	for _, center := range c.Lab.Centers() {
		commands = append(commands, "direct-"+center.Name+" get services,endpointslices,deployments,pods -o wide")
	}
	for _, command := range commands {
		t.Log(c.Kubectl(context.WithoutCancel(t.Context()), nil, strings.Fields("--request-timeout 3s -n "+c.namespace+" --context "+command)...))
	}
}

func (c cards) tripodctl(t *testing.T, command string) string {
	t.Helper()
	out := must(t)(c.Tripodctl(t.Context(), strings.Fields(command)...))
	c.tell("tripodctl " + command + "\n" + out)
	if strings.Contains(out, "WARNING") {
		t.Error("the command printed a warning")
	}
	return out
}

// awaitKubectl repeats a command in a cluster until its output has all the wanted texts.
func (c cards) awaitKubectl(t *testing.T, cluster string, arguments []string, wanted ...string) {
	t.Helper()
	what := fmt.Sprintf("%q in %s prints %q", arguments[len(arguments)-1], cluster, wanted)
	noError(t, c.awaitEvery(t.Context(), time.Second, 90*time.Second, what, func(ctx context.Context) (string, error) {
		out, err := c.Kubectl(ctx, nil, append([]string{"--context", "direct-" + cluster, "-n", c.namespace}, arguments...)...)
		for _, text := range wanted {
			if !strings.Contains(out, text) {
				return "the output is " + out, err
			}
		}
		return "", err
	}))
	c.tell(what)
}

// applicationWrites waits until the application logs a new write by each name.
func (c cards) applicationWrites(t *testing.T, cluster string) {
	t.Helper()
	since := time.Now().Add(time.Second).UTC().Format(time.RFC3339)
	c.awaitKubectl(t, cluster, []string{"logs", "--since-time", since, "--tail", "4", "-l", "app=issuing"},
		cardsHosts[0]+" INSERT 0 1", cardsHosts[1]+" INSERT 0 1")
}

// query runs a statement in a cluster's replica pod until it has the wanted result. That pod's /etc/hosts has its
// own fully qualified name, but not the short names that are used here.
func (c cards) query(t *testing.T, cluster, host, statement, wanted string) {
	t.Helper()
	const psql = `PGPASSWORD=$POSTGRES_PASSWORD PGCONNECT_TIMEOUT=2 timeout 10 psql -U issuer -d cardbook -Atc "$0" -h "$1"`
	c.awaitKubectl(t, cluster, []string{"exec", "cardsdb-0", "-c", "pg", "--", "bash", "-c", psql, statement, host}, wanted)
}

func TestS100AnUnchangedApplicationFollowsItsDatabase(t *testing.T) {
	c := fleet(t).deployCards(t, "cards")
	const protect = "protect cards/cardsdb --cluster north-1 --to north-2,south-1 --port 30455 --host db.cards.example.test --yes"
	const ready = "wait tapp/cardsdb --for condition=Ready --timeout 2m"
	says(t, c.tripodctl(t, protect), "cardsdb-0.cardsdb-hl:5432 connects to the primary", "stopped copies of deployment/issuing in")
	c.applicationWrites(t, "north-1")
	c.kubectl(t, "hub", ready)
	says(t, c.tripodctl(t, "switchover cards/cardsdb"), "Completed")
	c.applicationWrites(t, "north-2")
	says(t, c.tripodctl(t, protect), "already protected")

	c.kubectl(t, "hub", ready)
	says(t, c.tripodctl(t, "switchover cards/cardsdb --to north-1"), "Completed")
	c.applicationWrites(t, "north-1")
	c.kubectl(t, "hub", "wait tapp/cardsdb --for condition=Protected --timeout 2m")
	c.kubectl(t, "direct-north-2", "wait pod -l app=issuing --for delete --timeout 1m")
	c.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-1"})
	c.applicationWrites(t, "north-2")

	noError(t, c.Repair(t.Context()))
	noError(t, c.AwaitClusters(t.Context()))
	c.awaitKubectl(t, "north-1", strings.Fields("get deployment/issuing -o jsonpath=replicas={.spec.replicas}"), "replicas=0")
	c.awaitOutput(t, "Nothing was changed", true, "remove", "protection", "cards/cardsdb")
	says(t, c.tripodctl(t, "remove protection cards/cardsdb --yes"), "keep running in cluster north-2")
	c.applicationWrites(t, "north-2")
	for _, center := range c.Lab.Centers() {
		c.awaitKubectl(t, center.Name, strings.Fields("get services,endpointslices -l tripod.dev/global-service -o json"), `"items": []`)
	}
	for _, name := range []string{"cardsdb", "cardsdb-hl"} {
		says(t, c.kubectl(t, "direct-north-1", "get service -o jsonpath={.spec.selector} "+name), `{"app.kubernetes.io/name":"cardsdb"}`)
	}
	// tripodctl recognizes an outdated hub by this schema.
	says(t, c.kubectl(t, "hub", "get --raw /openapi/v3/apis/tripod.dev/v1alpha1"), `"ttlSeconds"`, `"clusterServices"`)
}

func TestS101ServicesReachTheDatabaseFromEveryCluster(t *testing.T) {
	c := fleet(t).deployCards(t, "debit")
	c.tripodctl(t, "protect debit/cardsdb --cluster north-1 --to north-2,south-1 --port 30456 --allow-from 0.0.0.0/0 --convert-services=false --yes")
	c.applicationWrites(t, "north-1")
	c.kubectl(t, "hub", "wait tapp/cardsdb --for condition=Ready --timeout 2m")
	says(t, c.tripodctl(t, "switchover debit/cardsdb"), "Completed")
	c.awaitKubectl(t, "north-1", strings.Fields("logs --tail 2 deployment/issuing"), "read-only transaction")

	says(t, c.tripodctl(t, "protect debit/cardsdb --cluster north-1 --convert-services --yes"), "already protected", "the primary must be in the same cluster")
	everyClusterWrites := func() {
		t.Helper()
		c.applicationWrites(t, "north-1")
		for _, host := range cardsHosts {
			c.query(t, "north-2", host, "INSERT INTO issued DEFAULT VALUES", "INSERT 0 1")
			c.query(t, "south-1", host, "INSERT INTO issued DEFAULT VALUES", "INSERT 0 1")
		}
	}
	everyClusterWrites()
	says(t, must(t)(c.Tripodctl(t.Context(), "remove", "protection", "debit/cardsdb")), "north-1 will lose their connection to the database: deployment/issuing")

	// Pod networks overlap, so the start time identifies a server better than its address does.
	c.query(t, "south-1", "127.0.0.1", "SELECT 'standby=' || pg_is_in_recovery()", "standby=true")
	started := c.kubectl(t, "direct-south-1", "exec cardsdb-0 -c pg -- psql -U postgres -Atc SELECT(pg_postmaster_start_time())")
	isLocal := fmt.Sprintf("SELECT 'local=' || (pg_postmaster_start_time() = '%s')", strings.TrimSpace(started))
	c.query(t, "south-1", "cardsdb-read", isLocal, "local=true")
	c.query(t, "south-1", "127.0.0.1", "SELECT 'done', pg_wal_replay_pause()", "done")
	c.query(t, "south-1", "cardsdb-read", isLocal, "local=false")
	c.query(t, "south-1", "127.0.0.1", "SELECT 'done', pg_wal_replay_resume()", "done")
	c.query(t, "south-1", "cardsdb-read", isLocal, "local=true")

	c.kubectl(t, "hub", "wait dset/cardsdb --for jsonpath={.status.failsafe}=true --timeout 1m")
	c.onAllHubMembers(t, fault.Kill)
	noError(t, c.outlive(t.Context(), 2*leaseTTL))
	everyClusterWrites()
	c.query(t, "south-1", "cardsdb-read", "SELECT 'standby=' || pg_is_in_recovery()", "standby=false")
}
