//nolint:staticcheck // These tests use deprecated names on purpose.
package goapi

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/hub/gateway"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/syncer"
)

// TestReleasedGoAPI shows that the restored names of d24bb2a compile. These tests show that they have their effect.

func TestTheFieldsOfParamsReachTheManifest(t *testing.T) {
	p := agent.Params{Cluster: "north-1", Hub: []string{"hub"}, HubAPI: []string{"api:7443"}, Address: "node:31444", Image: "example.test/a:1",
		Replicas: 7, LogLevel: "debug"}
	manifest, err := agent.Render(p)
	for _, want := range []string{"api:7443", "31444", "example.test/a:1", "replicas: 7", "debug"} {
		if err != nil || !strings.Contains(string(manifest), want) {
			t.Errorf("the manifest lacks %q: %v", want, err)
		}
	}
	if p.ValidateRights() != nil || p.Validate() == nil {
		t.Errorf("without a token, ValidateRights gives %v and Validate gives %v", p.ValidateRights(), p.Validate())
	}
	if p.Direct, p.Without = true, []string{"gateway"}; p.ValidateRights() == nil {
		t.Error("mode Direct is accepted without the gateway")
	}
}

func TestAJournalComparesAndReturnsJSON(t *testing.T) {
	journal := syncer.NewJournal(10)
	upsert := func(text string) bool {
		return journal.Upsert(syncer.Object{Key: syncer.Key{Name: "a"}, JSON: []byte(text)})
	}
	if !upsert("1") || upsert("1") || !upsert("2") {
		t.Error("the journal does not tell changed objects from unchanged ones")
	}
	if batch, _, _ := journal.Next(syncer.Cursor{}, syncer.Limit{Objects: 9, Bytes: 9}); string(batch.Upserts[0].JSON) != "2" {
		t.Errorf("the journal returns %+v", batch)
	}
}

func TestReachAllowsOnlyItsNetworks(t *testing.T) {
	config := gateway.Config{Reach: gateway.Reach{Allow: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}}
	for address, allowed := range map[string]bool{"192.0.2.1:6443": true, "198.51.100.1:6443": false} {
		if err := config.Reach.Cluster(netip.MustParseAddrPort(address)); (err == nil) != allowed {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestOriginsAreStoredAndRead(t *testing.T) {
	var read guard.Memory
	stored, err := json.Marshal(guard.Memory{Origins: map[int64]string{2: "north-1@2"}})
	if err != nil || json.Unmarshal(stored, &read) != nil || read.Origins[2] != "north-1@2" || len(read.Lineage) == 0 {
		t.Errorf("%s is read as %+v: %v", stored, read, err)
	}
}

func TestADigestIgnoresOrderAndServerFields(t *testing.T) {
	digest := func(resourceVersion string, names ...string) string {
		var templates []*unstructured.Unstructured
		for _, name := range names {
			templates = append(templates, &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": name, "resourceVersion": resourceVersion}}})
		}
		sum, err := render.Digest(nil, nil, templates)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	if digest("1", "a", "b") != digest("2", "b", "a") || digest("1", "a", "b") == digest("1", "a", "c") {
		t.Error("the digest does not depend on the declared content alone")
	}
}
