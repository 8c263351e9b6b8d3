package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/san"
	"tripod.dev/tripod/test/multikind/lab"
)

// In S196, each application follows the commands of docs/protect-an-application.md while a client writes through its HTTP interface.

func TestS196Miniflux(t *testing.T) {
	a := newLifecycle(t, "miniflux", "feeds", 0, "/healthcheck")
	a.follows(t, "protect-an-application", "1. Deploy Miniflux", "make miniflux", "")
	a.run(minifluxAPI)
	says(t, a.follows(t, "protect-an-application", "Use the application"), `"title"`)
}

func TestS196Java(t *testing.T) {
	a := newLifecycle(t, "java", "java", 3, "/health")
	a.deploy(a.postgreSQL())
	a.run(javaAPI)
}

func TestS196MediaWiki(t *testing.T) {
	a := newLifecycle(t, "mediawiki", "mediawiki", 1, "/index.php?title=Main_Page&action=raw")
	noError(t, a.Lab.LoadMariaDB(t.Context()))
	database := strings.NewReplacer("NAMESPACE", a.namespace, "type: NodePort, ", "", ", nodePort: PORT", "").
		Replace(fmt.Sprintf(plainMySQL, "tripod.dev/mariadb:10.11", "official", "mariadb", "/var/lib/mysql", "/var/lib/mysql"))
	a.deploy(database + "---\n" + a.kubectl(t, "direct-north-1", "create configmap entrypoint --dry-run=client -o yaml --from-file "+folder+"/test/mysql/entrypoint.sh"))
	// The installer connects only once, and kube-proxy programs the Service after the database's pod is ready.
	noError(t, a.awaitEvery(t.Context(), 5*poll, time.Minute, "MediaWiki reaches its database's Service", func(ctx context.Context) (string, error) {
		_, err := a.Kubectl(ctx, nil, "--context", "direct-north-1", "-n", a.namespace, "exec", "deployment/mediawiki", "--",
			"php", "-r", "exit(fsockopen('db', 3306) ? 0 : 1);")
		return "", err
	}))
	a.kubectl(t, "direct-north-1", "exec deployment/mediawiki -- env -u MW_CONFIG_FILE php /usr/share/mediawiki/maintenance/install.php "+
		"--dbserver db --dbname shop --dbuser shop --dbpass shop --pass for-tests-only --confpath /tmp Wiki Admin")
	a.run(mediaWikiAPI)
}

const giteaVolume = `
apiVersion: tripod.dev/v1alpha1
kind: Dataset
metadata: {name: files, namespace: gitea}
spec:
  driver: shared-volume
  fencing: Storage
  protection: MaxAvailability
  members:
  - {cluster: north-1, parameters: {claims: data, networkFence: peer}}
  - {cluster: north-2, parameters: {claims: data, networkFence: peer}}
`

// TestS196Gitea first protects the volume as docs/synchronous-storage.md says. Gitea does not sync its files, so the
// volume needs the mount option sync.
func TestS196Gitea(t *testing.T) {
	a := newLifecycle(t, "gitea", "gitea", 2, "/api/healthz")
	a.substitutions = append([]string{",south-1", "", "tripodctl switchover", "tripodctl switchover --pause-limit 1m",
		"tripodctl failback", "tripodctl failback --pause-limit 1m"}, a.substitutions...)
	noError(t, a.AddStorage(t.Context()))
	claim := strings.NewReplacer("  claimRef:", "  mountOptions: [sync]\n  claimRef:", "{name: data}", "{name: data, namespace: gitea}").
		Replace(fmt.Sprintf(sanClaim, a.namespace, fmt.Sprint(san.Prefix, a.namespace, time.Now().Unix())))
	a.kubectl(t, "hub", "create namespace gitea")
	for c, peer := range map[string]string{"north-1": "north-2", "north-2": "north-1"} {
		t.Cleanup(func() { drop(t, a.Fleet, "direct-"+c, "persistentvolume/gitea", "networkfence/peer") })
		a.kubectl(t, "direct-"+c, "create namespace gitea")
		a.kubectl(t, "direct-"+c, "label namespace gitea "+v1alpha1.LabelHubNamespace+"=true")
		a.apply(t, "direct-"+c, fmt.Sprintf(sanFence, a.namespace, a.address(peer)))
	}
	a.apply(t, "direct-north-1", claim)
	a.deploy(a.postgreSQL())
	a.kubectl(t, "direct-north-1", "exec deployment/gitea -- gitea --config /config/app.ini admin user create --admin "+
		"--username demo --password for-tests-only --email demo@example.test")
	a.apply(t, "hub", giteaVolume)
	a.kubectl(t, "direct-north-2", `wait namespace/gitea --for jsonpath={.metadata.annotations.tripod\.dev/blocked-claims} --timeout 1m`)
	a.apply(t, "direct-north-2", claim)
	a.kubectl(t, "hub", "wait dataset/files --for condition=Protected --timeout 1m")
	a.run(giteaAPI)
}

// lifecycle is an application with a database. Its Deployment and its image have the application's name.
type lifecycle struct {
	*shop
	t      *testing.T
	name   string
	client *webClient
	api    webAPI
	// lost is the center without power, if there is one.
	lost string
	// substitutions adapt the tutorial's commands.
	substitutions []string
}

// withoutLedger is the shared fleet while its lab has no ledger.
var withoutLedger *Fleet

// fleetWithoutLedger leaves the machine's CPU time to the scenario's own application.
func fleetWithoutLedger(t *testing.T) *Fleet {
	record(t)
	if shared.fleet == nil || shared.fleet != withoutLedger {
		discardLab(t)
		shared.fleet, shared.err = Boot(t.Context(), lab.Config{Name: labName(), BinDir: binDir(t), Nodes: lab.NodesReal}, func(line string) { fmt.Println(line) })
		withoutLedger = shared.fleet
	}
	noError(t, shared.err)
	noError(t, shared.fleet.Repair(t.Context()))
	noError(t, shared.fleet.AwaitClusters(t.Context()))
	return shared.fleet
}

// newLifecycle uses the shared lab, and removes the application when the test ends.
func newLifecycle(t *testing.T, name, namespace string, number int, probePath string) *lifecycle {
	f := fleetWithoutLedger(t)
	f.clearsAway(t, namespace)
	t.Cleanup(func() {
		if ctx := context.WithoutCancel(t.Context()); t.Failed() {
			noError(t, f.Repair(ctx))
			for _, command := range []string{"get pods -o wide", "logs deployment/" + name + " --tail 30", "logs db-0 --tail 15"} {
				for _, cluster := range []string{"direct-north-1", "direct-north-2"} {
					t.Log(f.Kubectl(ctx, nil, strings.Fields("--request-timeout 5s --context "+cluster+" -n "+namespace+" "+command)...))
				}
			}
		}
	})
	return newLifecycleIn(t, f, name, namespace, number, probePath)
}

// newLifecycleIn adds number to the tutorial's ports.
func newLifecycleIn(t *testing.T, f *Fleet, name, namespace string, number int, probePath string) *lifecycle {
	port := fmt.Sprint(31280 + number)
	return &lifecycle{shop: &shop{Fleet: f, namespace: namespace}, t: t, name: name, client: f.newWebClient("web."+namespace+".example.test", port),
		substitutions: []string{"feeds", namespace, "deployment/miniflux", "deployment/" + name, "31280/healthcheck", port + probePath,
			"31232", fmt.Sprint(31232 + number)}}
}

func (a *lifecycle) postgreSQL() string {
	text, err := os.ReadFile(folder + "/deploy/miniflux/database.yaml")
	noError(a.t, err)
	return strings.ReplaceAll(string(text), "feeds", a.namespace)
}

// deploy runs the tutorial's first step with other manifests.
func (a *lifecycle) deploy(database string) {
	directory := a.t.TempDir()
	application, err := os.ReadFile("testdata/applications/" + a.name + ".yaml")
	noError(a.t, err)
	noError(a.t, os.WriteFile(filepath.Join(directory, "all.yaml"), append([]byte(database+"\n---\n"), application...), 0o600))
	a.substitutions = append(a.substitutions, "deploy/miniflux", directory, "make miniflux", "", "load miniflux", "load "+a.name)
	a.follows(a.t, "protect-an-application", "1. Deploy Miniflux", a.substitutions...)
}

func (a *lifecycle) run(api webAPI) {
	t := a.t
	a.api = api
	a.client.start(t, a.Fleet, api)
	a.awaitWrites()
	a.step("protect", "north-1", func() { a.follows(t, "protect-an-application", "2. Protect it", a.substitutions...) })
	a.step("drill", "north-1", a.keepsDatabase("north-1", func() { a.follows(t, "protect-an-application", "3. Run a drill", a.substitutions...) }))
	noError(t, a.AwaitNoLossBeside(t.Context(), "north-1"))
	a.lost = "north-1"
	a.move("power loss", "north-2", func() { a.follows(t, "protect-an-application", "4. Lose a data center", a.substitutions...) })
	a.lost = ""
	a.move("failback", "north-1", func() { a.follows(t, "protect-an-application", "5. Fail back", a.substitutions...) })
	a.move("switchover", "north-2", func() { a.follows(t, "protect-an-application", "6. Switch over", a.substitutions...) })
	a.step("redeployment", "north-2", a.keepsDatabase("north-2", func() { a.follows(t, "protect-an-application", "7. Deploy again", a.substitutions...) }))
	a.step("removal", "north-2", func() { a.follows(t, "protect-an-application", "8. Remove the protection", a.substitutions...) })
	a.step("second protect", "north-2", func() { a.follows(t, "protect-an-application", "9. Protect it again", a.substitutions...) })
	a.move("second switchover", "north-1", func() {
		a.follows(t, "protect-an-application", "6. Switch over", append([]string{"north-2", "north-1"}, a.substitutions...)...)
	})
}

// keepsDatabase adds the check that the primary's pod has not restarted.
func (a *lifecycle) keepsDatabase(cluster string, do func()) func() {
	const pod = "get pod/db-0 -o jsonpath={.metadata.uid}{.status.containerStatuses[*].restartCount}"
	return func() {
		before := a.kubectl(a.t, "direct-"+cluster, pod)
		if do(); a.kubectl(a.t, "direct-"+cluster, pod) != before {
			a.t.Error("the database has restarted")
		}
	}
}

// move is a step after which the hub must have measured the application.
func (a *lifecycle) move(name, active string, do func()) {
	a.step(name, active, do)
	var app v1alpha1.Application
	api, err := a.API(a.lost)
	noError(a.t, err)
	noError(a.t, api.Get(a.t.Context(), client.ObjectKey{Namespace: a.namespace, Name: "db"}, &app))
	if run := app.Status.LastRun; run.Serving != v1alpha1.ResultServing {
		a.t.Errorf("the hub has not measured the application: %+v", run)
	} else {
		a.t.Logf("%s, %s: the hub reports %s s for the application, and %s s for the database", a.name, name, run.ApplicationRTOSeconds, run.RTOSeconds)
	}
}

// step ends when the client writes again, every acknowledged write can be read, and the application runs only in the active cluster.
func (a *lifecycle) step(name, active string, do func()) {
	t, since := a.t, time.Now()
	do()
	a.wantEveryWrite(name, since)
	if address := a.client.resolve(t.Context()); address != a.address(active) {
		t.Fatalf("the application's name resolves to %q, want the address of %s", address, active)
	}
	for _, c := range a.Lab.Centers() {
		if c.Name != active && c.Name != a.lost {
			a.kubectl(t, "direct-"+c.Name, "wait pods --selector app="+a.name+" --for delete --timeout 1m")
		}
	}
}

// wantEveryWrite waits until the client writes, and requires that every acknowledged write can be read.
func (a *lifecycle) wantEveryWrite(name string, since time.Time) {
	t := a.t
	journal := a.awaitWrites()
	var keys []string
	noError(t, a.awaitEvery(t.Context(), time.Second, 3*time.Minute, "the client reads", func(ctx context.Context) (_ string, err error) {
		keys, err = a.api.list(ctx, a.client)
		return "", err
	}))
	found := sets.New(keys...)
	lost := slices.DeleteFunc(slices.Clone(journal), func(w webWrite) bool { return found.Has(w.key) })
	t.Logf("%s, %s: the longest pause was %.1f s, and %d of %d acknowledged writes are lost", a.name, name, longestPause(journal, since).Seconds(),
		len(lost), len(journal))
	if len(lost) > 0 {
		t.Fatalf("the first lost write is %+v", lost[0])
	}
}

// awaitWrites returns the journal once five new writes have been acknowledged.
func (a *lifecycle) awaitWrites() (journal []webWrite) {
	since := time.Now()
	noError(a.t, a.awaitEvery(a.t.Context(), time.Second, 2*time.Minute, "the client writes", func(ctx context.Context) (string, error) {
		if journal = a.client.acknowledged(); len(journal) >= 5 && journal[len(journal)-5].start.After(since) {
			return "", nil
		}
		return fmt.Sprint("a write ends with the error ", a.api.write(ctx, a.client, fmt.Sprint(time.Now().UnixNano()))), nil
	}))
	return journal
}
