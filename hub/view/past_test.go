package view

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/hub/api/search"
)

func TestWhatALostClusterRanAndWhereThatRunsNow(t *testing.T) {
	f, north, south := bank(t, Config{})
	north.deploy("pay", "reports", 2)
	north.sync()
	f.clock.Step(2 * time.Minute)
	north.deploy("pay", "ledger", 1)
	north.sync()
	north.disconnect()
	f.clock.Step(time.Minute)
	south.deploy("pay", "ledger", 2)
	south.sync()

	before := f.search("kind=deploy&center=n-1&asOf=2m")
	got := fmt.Sprint(hits(before), " ", before.Items[0].Status, before.Items[0].Now, before.Items[1].Now, before.Clusters)
	if want := "north/ledger north/reports 2/2[{north 1/2 60} {south 2/2 0}] [{north 2/2 60}] [{north cold n-1 true 0 }]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	north.connect()
	north.sync()
	if during := f.search("cluster=north&asOf=20s").Clusters[0]; during.AgeSeconds != 40 || during.Reason == "" {
		t.Errorf("a moment in which the cluster was not heard: %+v", during)
	}
	d := ask[search.Difference](f, "/difference?from=2026-11-21T08:01:00+08:00")
	got = fmt.Sprint(d.Added, d.Removed, d.Changed, d.Items[0].Fields, d.Items[1].After.Cluster)
	if want := "1 0 1 [status.readyReplicas]south"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPagesOfThePastKeepTheirMomentAndStartNoWatch(t *testing.T) {
	f, north, _ := bank(t, Config{})
	f.clock.Step(time.Minute)
	north.remove(podResource, "web", "front-0")
	north.sync()
	_, header, first := f.fetch("/api/v1/pods?asOf=30s&limit=1", plain)
	f.clock.Step(time.Minute)
	meta := first["metadata"].(map[string]any)
	_, _, rest := f.fetch("/api/v1/pods?asOf=30s&continue="+meta["continue"].(string), plain)
	if diff := cmp.Diff([]string{"north/web/front-0", "south/pay/audit-0"}, names(rest)); diff != "" || header.Get(search.AsOfHeader) != "2026-11-21T00:00:30Z" {
		t.Errorf("as of %s\n%s", header.Get(search.AsOfHeader), diff)
	}
	if code, _, _ := f.fetch("/api/v1/namespaces/web/pods/front-0?asOf=90s", plain); code != 200 {
		t.Errorf("a deleted pod is answered with %d", code)
	}
	if e := f.watch("/api/v1/pods", url.Values{"resourceVersion": {meta["resourceVersion"].(string)}}, plain).next(); e.Raw["code"] != 410.0 {
		t.Errorf("a watch from the past begins with %v", e)
	}
}

func TestPagesAndTheWatchAfterThemShowEachChangeOnce(t *testing.T) {
	f, north, south := threePods(t)
	_, _, first := f.fetch("/api/v1/pods?limit=1", plain)
	north.remove(podResource, "web", "front-0")
	north.sync()
	south.put(podResource, "web", "new", nil, nil)
	south.sync()
	meta := first["metadata"].(map[string]any)
	_, _, rest := f.fetch("/api/v1/pods?continue="+meta["continue"].(string), plain)
	if diff := cmp.Diff([]string{"north-1/web/front-0", "south-1/pay/ledger-0"}, names(rest)); diff != "" {
		t.Error(diff)
	}
	f.watch("/api/v1/pods", url.Values{"resourceVersion": {meta["resourceVersion"].(string)}}, plain).expect("DELETED north-1/front-0", "ADDED south-1/new")
}

func TestABusyClusterShortensOnlyItsOwnPastAndSaysSo(t *testing.T) {
	const budget = 20 << 10
	f, north, south := bank(t, Config{PastBytes: budget})
	f.clock.Step(time.Minute)
	north.remove(podResource, "web", "front-0")
	north.sync()
	for range 500 {
		south.put(podResource, "pay", "busy", nil, nil)
		south.sync()
	}
	f.boundPast()
	var held int64
	for _, c := range f.allCollections() {
		for _, size := range c.pastSizes() {
			held += size
		}
	}
	result := f.search("kind=pods&asOf=30s")
	if held > budget || hits(result) != "north/ledger-0 north/front-0" || !result.Clusters[0].Whole || result.Clusters[1].Whole {
		t.Errorf("%d bytes are held; found %s in %+v", held, hits(result), result.Clusters)
	}
	if _, header, _ := f.fetch("/api/v1/pods?asOf=30s", plain); !strings.Contains(header.Get("Warning"), "no longer reaches") {
		t.Errorf("a list warns: %q", header.Get("Warning"))
	}
	if d := ask[search.Difference](f, "/difference?from=30s"); d.Removed != 1 || d.Clusters[1].Whole {
		t.Errorf("got %+v", d)
	}
}

// Labels are held unpacked, whatever they pack to.
func TestLargeObjectsDoNotOutgrowTheMemoryOfPastAndWatches(t *testing.T) {
	const size, budget = 1 << 20, 4 << 20
	f, north, _ := bank(t, Config{PastBytes: budget})
	for i := range 2*keepBytes/size + 2 {
		north.write(deployResource, "pay", "large", fmt.Sprintf(`,"labels":{"a":"%d%s"}`, i, strings.Repeat("x", size)), "")
		north.sync()
	}
	f.boundPast()
	c := f.collection(deployResource)
	if past, history := len(c.shards["north"].past), len(c.history); past > budget/size || history > 2*keepBytes/size || history < keepBytes/size/2 {
		t.Errorf("the past holds %d states of a MiB, and the history of watches %d", past, history)
	}
}

func TestADifferenceDoesNotFollowAPathWithoutEnd(t *testing.T) {
	nested := func(value string) []byte {
		return []byte(strings.Repeat(`{"a":`, 1000) + value + strings.Repeat("}", 1000))
	}
	if got := differingFields(nil, nil, nested("1"), nested("2")); len(got) != 1 || strings.Count(got[0], "a") != mostDepth {
		t.Errorf("got %.80q", got)
	}
}

func TestAnObjectThatAlwaysChangesCostsOneStateAMinute(t *testing.T) {
	f, north, _ := bank(t, Config{Past: time.Hour})
	for range 3 * 60 * 12 {
		f.clock.Step(5 * time.Second)
		north.deploy("pay", "ledger", 1)
		north.sync()
		f.boundPast()
	}
	if held, most := len(f.collection(deployResource).shards["north"].past), 17*12+46; held > most {
		t.Errorf("%d states are held, want at most %d", held, most)
	}
	if at := f.search("asOf=30m20s").At; at.Second() != 0 {
		t.Errorf("an old moment is answered as %v", at)
	}
}
