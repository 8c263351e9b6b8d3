package scenario

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// S63: docs/protect-a-database.md, word for word.
func TestS63APlainDatabaseIsProtected(t *testing.T) {
	f := fleet(t)
	f.clearsAway(t, "shop")
	out := f.follows(t, "protect-a-database", "")
	if says(t, out, "delete PodDisruptionBudget shop/postgres"); strings.Count(out, "200002") != 2 {
		t.Error("want 200002 orders after the loss, and again after the way back")
	}
	set := must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-north-2", "-n", "shop", "get", "statefulset/postgres", "-o", "jsonpath={.spec.template.spec}"))
	if says(t, set, "max_connections=150", "livenessProbe", "tripod.dev/postgres:15@sha256:"); strings.Contains(set, "tripod-") {
		t.Errorf("the guard has left something: %s", set)
	}
	noError(t, f.await(t.Context(), time.Minute, "the PodDisruptionBudget is deleted", func(ctx context.Context) (string, error) {
		return f.Kubectl(ctx, nil, "--context", "direct-north-2", "-n", "shop", "get", "poddisruptionbudgets", "-o", "name")
	}))
}

// S64: the manifests are applied by kubectl, and tripodctl is killed at each of its steps.
func TestS64ATakeoverIsKilledAtEveryStep(t *testing.T) {
	s := fleet(t).openShop(t, "bitnami", 30440)
	o := s.order(t, 0, 1)
	_, err := s.Tripodctl(t.Context(), "protect", "bitnami/postgres", "--cluster", "north-1", "--to", "south-1", "--tls-secret", "absent", "--yes")
	saysError(t, err, "needs a second cluster in region north", "has the node port 30432", "no Secret bitnami/absent", "nothing was changed")
	says(t, must(t)(s.Tripodctl(t.Context(), s.protection()...)), "restart pod postgres-0", "Tripod will override these PostgreSQL settings",
		"fsync", "label namespace bitnami", "Nothing was changed")
	says(t, s.onATerminal(t, "east-1\nnorth-2, South-1\n", "protect bitnami/postgres --cluster north-1 --port 30441"),
		"south-1 (region south, asynchronous)", `"east-1" is not in the list`, "next time, pass --to north-2,south-1.", "restart pod postgres-0")

	const podsUID = "get pod/postgres-0 -o jsonpath={.metadata.uid}"
	pod, manifests := s.kubectl(t, "direct-north-1", podsUID), must(t)(s.Tripodctl(t.Context(), s.protection("-o", "yaml")...))
	t.Log(manifests)
	s.kubectl(t, "north-1", "label namespace bitnami tripod.dev/hub-namespace=true")
	noError(t, s.awaitEvery(t.Context(), time.Second, 30*time.Second, "the hub takes the manifests", func(ctx context.Context) (string, error) {
		_, err := s.Kubectl(ctx, strings.NewReader(manifests), "--context", "hub", "apply", "-f", "-")
		return "", err
	}))
	for _, step := range []string{"2/", "3/", "3/", "4/"} {
		if s.kubectl(t, "direct-north-1", podsUID) != pod {
			t.Fatalf("the pod was replaced before step %s", step)
		}
		s.killsAt(t, step, s.protection("--yes")...)
	}
	for range 2 {
		must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	}
	s.allWrite(t, o)
	t.Logf("writes paused for %v", o.pause())

	_, err = s.atHub(t, "-n", "bitnami", "patch", "dset/postgres", "--type", "json", "-p",
		`[{"op":"add","path":"/spec/members/0/parameters/work_men","value":"8MB"}]`)
	saysError(t, err, "work_men is neither a PostgreSQL setting")

	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	says(t, must(t)(s.Tripodctl(t.Context(), "switchover", "bitnami/postgres")), "Completed")
	s.send(s.address("north-2"), 1)
	s.allWrite(t, o)
	s.holds(t, o)
	if got := s.sql(t, "SELECT current_setting('work_mem') || current_setting('fsync')"); got != "7MBon" {
		t.Errorf("work_mem and fsync are %s", got)
	}
	says(t, s.kubectl(t, "north-2", "exec postgres-0 -- psql -U postgres -Atc table/**/pg_hba_file_rules"), "{shop}|{shop}|all")
	// A hash of this size does not fit into a container's own /dev/shm.
	s.sql(t, `CREATE UNLOGGED TABLE a AS SELECT g id, repeat('a', 150) f FROM generate_series(1, 450000) g; ANALYZE a;
		SET work_mem = '64MB'; SELECT count(*), max(length(a.f || b.f)) FROM a JOIN a b USING (id)`)
}

// onATerminal runs tripodctl on a pseudo-terminal at which a person types, and returns the screen.
func (f *Fleet) onATerminal(t *testing.T, typed, arguments string) string {
	t.Helper()
	tripodctl := f.prepare(t.Context(), "tripodctl")
	terminal := exec.CommandContext(t.Context(), "script", "--quiet", "--return", "--command", `"$TRIPODCTL" `+arguments, "/dev/null")
	terminal.Env, terminal.Stdin = tripodctl.Env, strings.NewReader(typed)
	terminal.Env = append(terminal.Env, "TRIPODCTL="+tripodctl.Path)
	screen, err := terminal.CombinedOutput()
	if err != nil {
		t.Fatalf("tripodctl %s on a terminal: %v\n%s", arguments, err, screen)
	}
	return string(screen)
}
