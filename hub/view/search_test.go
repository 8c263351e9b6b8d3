package view

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/syncer"
)

var (
	namespaceResource = syncer.Resource{GroupVersionResource: schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}, Kind: "Namespace"}
	deployResource    = syncer.Resource{GroupVersionResource: schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"},
		Kind: "Deployment", Namespaced: true, ShortNames: []string{"deploy"}}
)

// write puts an object that is given as the members of its metadata and of its top level.
func (a *agent) write(r syncer.Resource, namespace, name, metadata, rest string) {
	a.version++
	body := fmt.Sprintf(`{"metadata":{"namespace":%q,"name":%q,"uid":"u","resourceVersion":"%d"%s}%s}`, namespace, name, a.version, metadata, rest)
	a.journals[r.GroupVersionResource].Upsert(syncer.Object{Key: syncer.Key{Namespace: namespace, Name: name}, Version: fmt.Sprint(a.version), Body: []byte(body)})
}

func (a *agent) deploy(namespace, name string, ready int) {
	a.write(deployResource, namespace, name, "", fmt.Sprintf(
		`,"spec":{"replicas":2,"template":{"spec":{"containers":[{"image":"example.test/%s:v1"}]}}},"status":{"readyReplicas":%d}`, name, ready))
}

func ask[T any](f *fleet, path string) (answer T) {
	f.t.Helper()
	code, _, body := f.fetch(path, plain)
	text, _ := json.Marshal(body)
	if err := json.Unmarshal(text, &answer); err != nil || code != http.StatusOK {
		f.t.Fatalf("%s: %d %s: %v", path, code, text, err)
	}
	return answer
}

func (f *fleet) search(query string) search.Result {
	f.t.Helper()
	return ask[search.Result](f, search.Path+"?"+query)
}

func hits(result search.Result) string {
	var names []string
	for _, hit := range result.Items {
		names = append(names, hit.Cluster+"/"+hit.Name)
	}
	return strings.Join(names, " ")
}

// bank has a team's namespace pay in both clusters; only north has lent it to the hub.
func bank(t *testing.T, config Config) (f *fleet, north, south *agent) {
	f = newFleet(t, config)
	f.config.Places = func() map[string]Place { return map[string]Place{"north": {"cold", "n-1"}, "south": {"warm", "s-1"}} }
	f.config.Lent = func(cluster, namespace string) bool {
		labels, _ := f.NamespaceLabels(cluster, namespace)
		return labels[v1alpha1.LabelHubNamespace] == "true"
	}
	north = newAgent(t, f.View, "north", podResource, deployResource, namespaceResource)
	south = newAgent(t, f.View, "south", podResource, deployResource, namespaceResource)
	north.put(namespaceResource, "", "pay", map[string]string{v1alpha1.LabelHubNamespace: "true"}, nil)
	south.put(namespaceResource, "", "pay", nil, nil)
	north.deploy("pay", "ledger", 2)
	north.write(podResource, "pay", "ledger-0",
		`,"creationTimestamp":"2026-11-10T00:00:00Z","labels":{"app":"Ledger"},"ownerReferences":[{"kind":"ReplicaSet","name":"books-5f"}]`,
		`,"spec":{"nodeName":"n1","priority":7,"containers":[{"image":"example.test/postgres:17"}],"initContainers":[{"image":"example.test/init:1"}]},
		"status":{"phase":"Running","podIP":"10.0.0.7","conditions":[{"type":"Ready","status":"True"}]}`)
	north.write(podResource, "web", "front-0", `,"creationTimestamp":"2026-11-20T23:55:00Z","labels":{"app":"front"}`,
		`,"spec":{"nodeName":"n2","containers":[{"image":"example.test/nginx:1"}]},"status":{"phase":"Running","conditions":[{"type":"Ready","status":"False"}],
		"containerStatuses":[{"state":{"waiting":{"reason":"CrashLoopBackOff"}}}]}`)
	south.write(podResource, "pay", "audit-0", `,"creationTimestamp":"2026-11-20T00:00:00Z"`,
		`,"spec":{"containers":"of another type"},"status":{"phase":"Pending","conditions":[7]}`)
	north.sync()
	south.sync()
	return f, north, south
}

func TestSearchFinds(t *testing.T) {
	f, _, _ := bank(t, Config{})
	for query, want := range map[string]string{
		"q=LEDGER":                             "north/ledger-0 north/ledger",
		"q=ledger+postgres":                    "north/ledger-0",
		"q=app=ledger":                         "north/ledger-0",
		"q=10.0.0.7":                           "north/ledger-0",
		"q=books+n1":                           "north/ledger-0",
		"q=spec":                               "",
		"kind=Deploy":                          "north/ledger",
		"kind=deployments.apps,po&name=ledger": "north/ledger",
		"name=*-0&namespace=p*":                "north/ledger-0 south/audit-0",
		"kind=po&region=warm":                  "south/audit-0",
		"kind=po&center=n-1&cluster=s*":        "",
		"image=init&image=ledger:v*":           "north/ledger-0 north/ledger",
		"node=*":                               "north/ledger-0 north/front-0",
		"owner=replicaset/books-*":             "north/ledger-0",
		"owner=books":                          "",
		"condition=Ready":                      "north/ledger-0",
		"condition=Ready=False":                "north/front-0",
		"status=crashloopbackoff,2/2":          "north/front-0 north/ledger",
		"labelSelector=app,app!=front":         "north/ledger-0",
		"kind=po&labelSelector=tripod.dev/cluster=south": "south/audit-0",
		"kind=po&fieldSelector=status.phase!=Running":    "south/audit-0",
		"fieldSelector=spec.priority=7":                  "north/ledger-0",
		"kind=po&olderThan=7d":                           "north/ledger-0",
		"kind=po&youngerThan=10m":                        "north/front-0",
		"kind=po&sort=age":                               "north/front-0 south/audit-0 north/ledger-0",
		"kind=po&sort=-name&offset=1&limit=1":            "north/front-0",
	} {
		if got := hits(f.search(query)); got != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}
}

func TestTheClustersLabelTellsTwinsApart(t *testing.T) {
	f, _, south := bank(t, Config{})
	south.deploy("pay", "ledger", 2)
	south.sync()
	for _, cluster := range []string{"north", "south"} {
		if got := hits(f.search("kind=deploy&labelSelector=" + ClusterName + "=" + cluster)); got != cluster+"/ledger" {
			t.Errorf("the label of %s finds %q", cluster, got)
		}
	}
}

func TestSearchCountsAllAndGroups(t *testing.T) {
	f, _, _ := bank(t, Config{})
	result := f.search("kind=pods&limit=0&groupBy=region,node,label:app")
	counts := func(pairs ...any) (values []search.Count) {
		for pair := range slices.Chunk(pairs, 2) {
			values = append(values, search.Count{Value: pair[0].(string), Count: pair[1].(int)})
		}
		return values
	}
	want := []search.Group{
		{By: "region", Values: counts("cold", 2, "warm", 1)}, {By: "node", Values: counts("", 1, "n1", 1, "n2", 1)},
		{By: "label:app", Values: counts("", 1, "Ledger", 1, "front", 1)},
	}
	if diff := cmp.Diff(want, result.Groups); diff != "" || result.Total != 3 || len(result.Items) != 0 {
		t.Errorf("%d found, %d shown\n%s", result.Total, len(result.Items), diff)
	}
}

func TestSearchRefusesWhatItCannotRead(t *testing.T) {
	f, _, _ := bank(t, Config{})
	for path, want := range map[string]string{
		"/search?imgae=x":                                      "no such parameter",
		"/search?kind=pdos":                                    "no cluster reports the kind pdos",
		"/search?limit=1001":                                   "from 0 to 1000",
		"/search?offset=-1":                                    "from 0 to 10000",
		"/search?sort=size":                                    "use one of age",
		"/search?groupBy=size":                                 "label:KEY",
		"/search?olderThan=old":                                "such as 10m",
		"/search?labelSelector=a+b":                            "labelSelector=",
		"/search?fieldSelector=a":                              "fieldSelector=",
		"/search?asOf=2026-11-21T00:00:00":                     "with its zone",
		"/search?asOf=2026-11-22T00:00:00Z":                    "in the future",
		"/search?asOf=1m":                                      "history of cluster objects begins at 2026-11-21T00:00:00Z",
		"/search?q=" + strings.Repeat("a+", 65):                "at most 64 words",
		"/search?q=" + strings.Repeat("a", 9000):               "the limit is 8192",
		"/search?fieldSelector=" + strings.Repeat("a!=b,", 65): "at most 64 fields",
		"/difference":                                          "such as from=10m",
		"/digests?namespace=pay":                               "no such parameter",
		"/api/v1/pods?watch=true&asOf=0s":                      "a watch cannot start at a past time",
	} {
		if code, _, status := f.fetch(path, plain); code/100 != 4 || !strings.Contains(fmt.Sprint(status["message"]), want) {
			t.Errorf("%.60s: %d %v", path, code, status["message"])
		}
	}
}

// TestATeamLearnsNothingOfOthers asks every route, and looks for the others' names in all of the answer.
func TestATeamLearnsNothingOfOthers(t *testing.T) {
	f, north, south := bank(t, Config{})
	north.put(namespaceResource, "", "web", map[string]string{v1alpha1.LabelHubNamespace: "true"}, nil)
	north.sync()
	f.clock.Step(time.Minute)
	for _, a := range []*agent{north, south} {
		a.put(podResource, "pay", "ledger-0", nil, nil)
		a.put(podResource, "web", "front-1", nil, nil)
		a.deploy("pay", "ledger", 0)
		a.sync()
	}
	south.disconnect()
	for _, denied := range []string{"clusters/north", "clusters/south", "namespaces", "deployments", "pods in ", "pods in web"} {
		f.rights.deny(denied)
	}
	const groups = "groupBy=cluster,region,center,namespace,kind,node,image,status"
	for _, path := range []string{"/search?" + groups, "/search?asOf=30s&" + groups, "/difference?from=30s", "/search?fieldSelector=spec.x!=y"} {
		_, _, body := f.fetch(path, plain)
		text := fmt.Sprint(body)
		if !strings.Contains(text, "ledger-0") || body["total"] != 1.0 && (body["changed"] != 1.0 || body["added"] != 0.0) {
			t.Errorf("%s does not find the team's one pod: %s", path, text)
		}
		for _, secret := range []string{"south", "web", "front", "audit", "nginx", "Deployment", "Namespace", "cold", "n-1"} {
			if strings.Contains(text, secret) {
				t.Errorf("%s tells of %s: %s", path, secret, text)
			}
		}
	}
	if result := f.search("q=nothing"); len(result.Clusters) != 1 {
		t.Errorf("the team is not told how fresh its cluster is: %+v", result.Clusters)
	}
	if result := f.search("region=cold"); result.Total != 0 {
		t.Errorf("a filter tells the team its cluster's region: %s", hits(result))
	}
	if digests := ask[search.Digests](f, search.DigestsPath); len(digests.Items) != 0 {
		t.Errorf("the team sees digests: %+v", digests)
	}
}

func TestDigestsTakeTheKindAndTheCluster(t *testing.T) {
	f, _, _ := bank(t, Config{})
	for _, denied := range []string{"clusters/south", "namespaces", "pods in "} {
		f.rights.deny(denied)
	}
	items := ask[search.Digests](f, search.DigestsPath).Items
	if len(items) != 1 || items[0].Cluster != "north" || items[0].Resource != "deployments" || items[0].State != search.Equal || items[0].Objects != 1 {
		t.Errorf("got %+v", items)
	}
}

func TestATeamDoesNotSeeItsNamespaceFromBeforeItWasLent(t *testing.T) {
	f, _, south := bank(t, Config{})
	f.rights.deny("clusters/south")
	f.clock.Step(time.Minute)
	south.remove(podResource, "pay", "audit-0")
	south.put(namespaceResource, "", "pay", map[string]string{v1alpha1.LabelHubNamespace: "true"}, nil)
	south.sync()
	for _, path := range []string{"/search?asOf=30s", "/difference?from=30s", "/api/v1/namespaces/pay/pods?asOf=30s"} {
		if code, _, body := f.fetch(path, plain); code != http.StatusOK || strings.Contains(fmt.Sprint(body), "audit-0") {
			t.Errorf("%s: %d %v", path, code, body)
		}
	}
}

func TestAnOldVersionIsNoWayToWhatWasThereBeforeTheLending(t *testing.T) {
	f, _, south := bank(t, Config{})
	f.rights.deny("clusters/south")
	const pods = "/api/v1/namespaces/pay/pods"
	before := f.version(pods)
	south.remove(podResource, "pay", "audit-0")
	south.put(namespaceResource, "", "pay", map[string]string{v1alpha1.LabelHubNamespace: "true"}, nil)
	south.sync()
	if e := f.watch(pods, url.Values{"resourceVersion": {before}}, plain).next(); e.Raw["code"] != 410.0 {
		t.Errorf("a watch from before the lending begins with %v", e)
	}
	version, _ := strconv.ParseUint(before, 10, 64)
	if code, _, page := f.fetch(pods+"?continue="+token{Version: version}.String(), plain); code != http.StatusOK ||
		strings.Contains(fmt.Sprint(page), "audit-0") {
		t.Errorf("a page from before the lending: %d %v", code, page)
	}
	after := f.version(pods)
	south.put(namespaceResource, "", "pay", map[string]string{v1alpha1.LabelHubNamespace: "true", "team": "pay"}, nil)
	south.put(podResource, "pay", "ours", nil, nil)
	south.sync()
	f.watch(pods, url.Values{"resourceVersion": {after}}, plain).expect("ADDED south/ours")
}

func TestARankingIsAStableSort(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &ranking{compare: orders["age"], keep: rapid.IntRange(0, 6).Draw(t, "keep")}
		var all []found
		for _, created := range rapid.SliceOf(rapid.Int64Range(0, 5)).Draw(t, "ages") {
			all = append(all, found{object: &object{created: created}})
			r.offer(all[len(all)-1])
		}
		slices.SortStableFunc(all, r.compare)
		if !slices.Equal(all[:min(r.keep, len(all))], r.from(0)) {
			t.Fatal("the orders differ")
		}
	})
}
