package traffic

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const keyedFleet = `
keySpaces:
- metadata: {name: accounts}
  spec: {slots: 1000, cells: [{name: a}, {name: b}], routing: {service: front, pathPrefix: /accounts/}}
  status:
    pinnedKeys: ["7", "800", "900"]
    ranges: [{first: 0, last: 399, cell: a}, {first: 400, last: 499, cell: a, movingTo: b}, {first: 500, last: 1001, cell: b}, {first: 1002, last: 1002, cell: a}]
applications: [{metadata: {name: a}, spec: {datasets: [db], services: [front, a]}}]
datasets: [{metadata: {name: db}}]
services:
- metadata: {name: a}
  spec: {host: a.test, mode: ActiveOnly, drivers: [Gateway], http: {gateway: {name: public}}}
- metadata: {name: front}
  spec: {host: API.test., drivers: [DNS, Gateway], http: {protocol: HTTP, gateway: {name: public}}}
  status: {conditions: [{type: Switched, status: "False", reason: DriverSlow}]}
`

func parseFleet(t *testing.T, text string) (s *snapshot.Snapshot) {
	if err := yaml.UnmarshalStrict([]byte(text), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// refreshKeys commits the GlobalService of cell a, and describes its keys.
func refreshKeys(s *snapshot.Snapshot) string {
	if next := Refresh(s, detection.Detection{}, s.Datasets, s.Services[0]); next != nil {
		s.Services[0] = next
	}
	if k := s.Services[0].Status.Keys; k != nil {
		return fmt.Sprintf("v%d %s %s/%d %v %v", k.Version, k.Host, k.Slots, k.Modulus, k.PinnedKeys, k.ExcludedKeys)
	}
	return ""
}

func TestKeysAndProblemsOfACell(t *testing.T) {
	const all, pinnedOnly = "v1 api.test 0-499/1000 [900] [7]", "v1 api.test /0 [900] []"
	for name, test := range map[string]struct{ old, new, keys, problem string }{
		"numeric keys":                   {"", "", all, ""},
		"hashed keys":                    {"slots: 1000", "slots: 1000, keyType: Hashed", pinnedOnly, ""},
		"slots that do not divide 10000": {"slots: 1000", "slots: 1024", "v1 api.test /0 [] []", ""},
		"a front in another namespace":   {"{name: front}", "{name: front, namespace: other}", "", "does not exist"},
		"a host that is taken":           {"DriverSlow", "HostTaken", "", "is not routing traffic"},
		"a host that was not checked":    {"{name: front}", "{name: front, generation: 2}", "", ""},
		"a path key with gRPC":           {"protocol: HTTP", "protocol: GRPC", "", "gRPC"},
		"a reserved header":              {"pathPrefix: /accounts/", "header: tripod-cell", "", "reserved"},
		"a cell on another listener":     {"name: public", "name: public, listener: web", "", "cannot route requests to cell"},
		"a cell that serves everywhere":  {"ActiveOnly", "Nearest", "", "cannot route requests to cell"},
		"a cluster without the cell":     {"API.test.", "api.test, clientClusters: [west]", all, "cluster west"},
		"a front with rules":             {"protocol: HTTP", "rules: [{header: x}]", all, "spec.http.rules"},
	} {
		s := parseFleet(t, strings.Replace(keyedFleet, test.old, test.new, 1))
		keys, problem := refreshKeys(s), KeyRoutingProblem(s, s.KeySpaces[0])
		if keys != test.keys || !strings.Contains(problem, test.problem) || problem != "" && test.problem == "" {
			t.Errorf("%s: got the keys %q and the problem %q", name, keys, problem)
		}
	}
}

func TestKeysChangeOnlyWithTheCellsOwnSlots(t *testing.T) {
	s := parseFleet(t, keyedFleet)
	k := s.KeySpaces[0]
	refreshKeys(s)
	k.Status.Ranges[2].Cell, s.Services[1].ObjectMeta = "c", metav1.ObjectMeta{Name: "front", Generation: 2}
	if next := Refresh(s, detection.Detection{}, s.Datasets, s.Services[0]); next != nil {
		t.Errorf("unrelated changes gave %+v", next.Status.Keys)
	}
	k.Status.Ranges[1] = v1alpha1.SlotRange{First: 400, Last: 499, Cell: "b"}
	if keys := refreshKeys(s); keys != "v2 api.test 0-399/1000 [900] [7]" {
		t.Errorf("after a move: %s", keys)
	}
	if s.KeySpaces = nil; refreshKeys(s) != "" {
		t.Error("the keys outlive their KeySpace")
	}
}
