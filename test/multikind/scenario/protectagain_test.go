package scenario

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"
)

const shopClient = `
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: shop}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: api
        image: tripod.dev/postgres:15
        command: [sleep, infinity]
        env: [{name: PGHOST, value: postgres}, {name: PGUSER, value: shop}, {name: PGPASSWORD, value: shop-demo-only}, {name: PGCONNECT_TIMEOUT, value: "2"}]
`

// S193: a team keeps applying its manifests, and protects its database a second time.
func TestS193ADatabaseIsRedeployedAndProtectedAgain(t *testing.T) {
	s := &shop{Fleet: fleet(t), namespace: "again", port: 30610}
	plain, err := os.ReadFile(folder + "/deploy/postgresql/plain.yaml")
	noError(t, err)
	rename := strings.NewReplacer("namespace: shop", "namespace: again", "{name: shop}", "{name: again}")
	database := rename.Replace(string(plain))
	s.clearsAway(t, s.namespace)
	for _, c := range s.Lab.Centers() {
		must(t)(s.Kubectl(t.Context(), nil, "--context", "direct-"+c.Name, "apply", "-f", folder+"/deploy/postgresql/folders.yaml"))
	}
	s.apply(t, "direct-north-1", database+rename.Replace(shopClient))
	s.clientRuns(t, "north-1", "CREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY)")
	s.plantEpochWithoutUID(t, "south-1")
	t.Log(must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...)))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	s.redeploysOriginal(t, database)
	s.clientRuns(t, "north-1", "INSERT INTO orders VALUES (1) ON CONFLICT DO NOTHING")
	s.commitsTheProtection(t)
	s.follows(t, "pipelines", "What a redeployment does", "shop", s.namespace)

	must(t)(s.Tripodctl(t.Context(), "switchover", "again/postgres"))
	s.redeploysOriginal(t, database)
	s.clientRuns(t, "north-2", "INSERT INTO orders VALUES (2) ON CONFLICT DO NOTHING")
	t.Log(must(t)(s.Tripodctl(t.Context(), "remove", "protection", "again/postgres", "--yes")))
	if left := s.kubectl(t, "hub", "get dset,pl,tapp,statefulsets,services,secrets -o name"); strings.TrimSpace(left) != "" {
		t.Errorf("the hub still has %s", left)
	}
	s.clientRuns(t, "north-2", "INSERT INTO orders VALUES (3) ON CONFLICT DO NOTHING")

	t.Log(must(t)(s.Tripodctl(t.Context(), "protect", "again/postgres", "--cluster", "north-2", "--to", "north-1,south-1", "--port", "30611",
		"--allow-from", "0.0.0.0/0", "--restart-timeout", "1m", "--yes")))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	s.kubectl(t, "hub", "wait placements --all --for condition=Applied --timeout 1m")
	says(t, s.kubectl(t, "hub", `get globalservice/postgres -o jsonpath={.spec.clusterServices[?(@.role=="Read")].name}{.spec.host}`), "postgres-read", "db.again.example.test")
	must(t)(s.Tripodctl(t.Context(), "switchover", "again/postgres"))
	s.clientRuns(t, "north-1", "INSERT INTO orders VALUES (4) ON CONFLICT DO NOTHING")
	says(t, s.clientRuns(t, "north-1", "SELECT array_agg(id ORDER BY id) FROM orders"), "{1,2,3,4}")
}

// clientRuns repeats a statement until the application's pod has run it through the database's Service.
func (s *shop) clientRuns(t *testing.T, cluster, statement string) (out string) {
	t.Helper()
	noError(t, s.awaitEvery(t.Context(), time.Second, 2*time.Minute, "the client in "+cluster+" runs "+statement, func(ctx context.Context) (_ string, err error) {
		out, err = s.Kubectl(ctx, nil, "--context", "direct-"+cluster, "-n", s.namespace, "exec", "deployment/api", "--", "psql", "-Atc", statement)
		return "", err
	}))
	return out
}

// plantEpochWithoutUID stores what an agent of release 3a31c92 remembers of a deleted Dataset.
func (s *shop) plantEpochWithoutUID(t *testing.T, cluster string) {
	kubectl := func(arguments ...string) string {
		return must(t)(s.Kubectl(t.Context(), nil, append([]string{"--context", "direct-" + cluster, "-n", "tripod-system"}, arguments...)...))
	}
	epochs := map[string]int64{}
	if stored := kubectl("get", "configmap/tripod-agent-pledges", "-o", "jsonpath={.data.epochs}"); stored != "" {
		noError(t, json.Unmarshal([]byte(stored), &epochs))
	}
	epochs[s.namespace+"/postgres"] = 7
	text, _ := json.Marshal(epochs)
	patch, _ := json.Marshal(map[string]any{"data": map[string]string{"epochs": string(text)}})
	kubectl("patch", "configmap/tripod-agent-pledges", "-p", string(patch))
}

// redeploysOriginal applies the manifests to the database's original cluster, first unchanged and then changed.
func (s *shop) redeploysOriginal(t *testing.T, manifests string) {
	t.Helper()
	const state = "get statefulset/postgres pod/postgres-0 service/postgres -o jsonpath={.items[*].metadata.uid}{.items[*].spec}"
	before := s.kubectl(t, "direct-north-1", state)
	s.apply(t, "direct-north-1", manifests)
	_, err := s.Kubectl(t.Context(), strings.NewReader(strings.Replace(manifests, "=150", "=200", 1)), "--context", "direct-north-1", "apply", "-f", "-")
	saysError(t, err, "containers[postgres].args")
	if after := s.kubectl(t, "direct-north-1", state); after != before {
		t.Fatalf("the database's objects are\n%s\nand were\n%s", after, before)
	}
}

// commitsTheProtection applies the exported manifests to the hub, as a GitOps tool would, and then enlarges the volumes there.
func (s *shop) commitsTheProtection(t *testing.T) {
	const generations = "get dset,pl,tapp,globalservices,statefulsets -o jsonpath={.items[*].metadata.generation}"
	before, manifests := s.kubectl(t, "hub", generations), s.follows(t, "pipelines", "Change the database", "shop", s.namespace, "> postgres-protection.yaml", "")
	if says(t, manifests, "\nkind: Dataset", "\nkind: StatefulSet"); strings.Contains(manifests, "\nkind: Secret") {
		t.Error("the manifests contain a Secret")
	}
	must(t)(s.Kubectl(t.Context(), strings.NewReader(manifests), "--context", "hub", "apply", "--server-side", "--force-conflicts", "-f", "-"))
	if s.kubectl(t, "hub", generations) != before {
		t.Errorf("the exported manifests have changed the hub's objects:\n%s", manifests)
	}
	for _, c := range s.Lab.Centers() {
		s.kubectl(t, "direct-"+c.Name, `patch storageclass folders -p {"allowVolumeExpansion":true}`)
	}
	s.follows(t, "pipelines", "Enlarge the volumes", "shop", s.namespace)
	for _, c := range s.Lab.Centers() {
		s.kubectl(t, "direct-"+c.Name, "wait pvc/data-postgres-0 --for jsonpath={.spec.resources.requests.storage}=200Gi --timeout 1m")
	}
}
