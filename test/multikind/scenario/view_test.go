package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/test/multikind/fault"
)

// A member that has restarted, and has never heard a center since, says what ran there.
func TestS60TheViewKnowsWhatALostCenterRan(t *testing.T) {
	const lost, asked = "south-1", "north-2"
	f := fleet(t)
	namespace := guest + "-view"
	there := desk{t: t, fleet: f, flags: "--context " + lost + " -n " + namespace + " "}
	t.Cleanup(func() { drop(t, f, lost, "namespace/"+namespace) })
	ask := func(ctx context.Context, command string) (string, error) {
		return f.Tripodctl(ctx, strings.Fields("--hub "+f.address(asked)+" "+command)...)
	}
	shows := func(command, pattern string) string {
		t.Helper()
		var out string
		if err := f.awaitEvery(t.Context(), time.Second, time.Minute, "tripodctl "+command+" shows "+pattern, func(ctx context.Context) (_ string, err error) {
			if out, err = ask(ctx, command); err == nil && !regexp.MustCompile(pattern).MatchString(out) {
				return "it shows\n" + out, nil
			}
			return "", err
		}); err != nil {
			t.Fatal(err)
		}
		t.Logf("tripodctl %s\n%s", command, out)
		return out
	}
	there.do("create namespace " + namespace)
	there.do("create configmap rates --from-literal=secret=a-canary-of-the-view")
	there.do("create configmap fees --from-literal=fee=1")
	shows("search -k cm --name rates,fees --count -n "+namespace, `^2\n`)
	before := time.Now().Format(time.RFC3339Nano)
	there.do("delete configmap rates")
	there.do(`patch configmap fees -p {"data":{"fee":"2"}}`)
	shows("search -k cm --changed-since "+before, `(?s)Changed .* fees .*data.fee.*Removed .* rates`)

	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: lost})
	// Three saves after the member has missed the cluster.
	shows("search -o json --limit 0 --cluster "+lost, `"ageSeconds": (1[5-9]|[2-9]\d)\.`)
	f.inject(t, fault.Fault{Kind: fault.Kill, Process: "hub", Center: asked})
	f.inject(t, fault.Fault{Kind: fault.PowerOn, Center: asked})

	var now search.Result
	if err := json.Unmarshal([]byte(shows("search -o json -k pods -n pay --center "+lost, "ledger-db-0")), &now); err != nil {
		t.Fatal(err)
	}
	if c := now.Clusters; len(c) != 1 || !c[0].Whole || c[0].AgeSeconds < 15 {
		t.Errorf("the lost cluster is shown as %+v", c)
	}
	shows("search -k sts -n pay --center "+lost+" --as-of "+before, `ledger-db .*north-1 \(./1\), north-2 \(./1\), south-1 \(disconnected for`)
	shows("search -k cm --name rates --as-of "+before, `rates .* nowhere`)
	says(t, must(t)(f.Kubectl(t.Context(), nil, "--context", "hub", "get", "--raw",
		fmt.Sprintf("/fleet/api/v1/namespaces/%s/configmaps?asOf=%s", namespace, before))), "a-canary-of-the-view")
	if files := f.inside(t.Context(), t, asked,
		"cd "+hubFolder+"/data/view; ls | wc -l; find . -perm /077; grep -rl ledger-db . || true"); len(strings.Fields(files)) != 1 {
		t.Errorf("files that others may read, or with plain text: %s", files)
	}

	if err := f.Repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := f.awaitEvery(t.Context(), 5*time.Second, 4*time.Minute, "every digest is the cluster's own", func(ctx context.Context) (string, error) {
		var digests search.Digests
		out, err := ask(ctx, "digests --verify -o json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &digests)
		}
		all := len(digests.Items)
		if other := slices.DeleteFunc(digests.Items, func(d search.Digest) bool { return d.State == search.Equal }); len(other) > 0 {
			return fmt.Sprintf("%+v", other), err
		}
		t.Logf("%d digests are equal", all)
		return "", err
	}); err != nil {
		t.Fatal(err)
	}
}
