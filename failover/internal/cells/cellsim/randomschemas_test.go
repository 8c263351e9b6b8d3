package cellsim

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

var (
	schemaCount = flag.Int("schemas", 2, "how many random schemas are moved; make test-cell-schemas moves 500")
	firstSchema = flag.Int("schemas.first", 1, "the seed of the first random schema")
)

// TestRandomSchemas requires that a move is refused beforehand, or that the cells together equal an unsplit twin. After a refusal,
// it runs the proposed SQL and tries again. A test in package schemarules requires that the manual lists every rule.
func TestRandomSchemas(t *testing.T) {
	var mu sync.Mutex
	accepted, refusals := 0, map[cellcommand.Rule]int{}
	// A move mostly waits, so a long run has several workers.
	workers := min(3, 1+*schemaCount/20)
	var running sync.WaitGroup
	for worker := range workers {
		servers := startServers(t, 2)
		running.Go(func() {
			for seed := *firstSchema + worker; seed < *firstSchema+*schemaCount && !t.Failed(); seed += workers {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					r := useServers(t, servers)
					rule := moveRandomSchema(r, newRandomSchema(uint64(seed)))
					r.reset()
					mu.Lock()
					defer mu.Unlock()
					if rule == "" {
						accepted++
					} else {
						refusals[rule]++
					}
				})
			}
		})
	}
	running.Wait()
	t.Logf("%d of %d schemas were accepted at once. The others were refused by these rules: %v", accepted, *schemaCount, refusals)
	if *schemaCount >= 100 && 100*accepted < 80**schemaCount {
		t.Error("less than 80 % of the schemas were accepted")
	}
}

// moveRandomSchema returns the first rule that has refused the schema, if any.
func moveRandomSchema(r realCells, s *randomSchema) (refusedBy cellcommand.Rule) {
	const owners = 30
	r.Cleanup(func() {
		if r.Failed() {
			r.Log(s.ddl)
		}
	})
	r.asSuperuser("c0").run("DROP DATABASE IF EXISTS twin WITH (FORCE)").run("CREATE DATABASE twin OWNER app")
	c0, twin := r.in("c0"), session{r, r.connect(strings.Replace(r.database("c0").server.DSN(), "/app?", "/twin?", 1))}
	for _, db := range []session{c0, twin} {
		db.run(s.ddl).run(s.insert(fmt.Sprintf("SELECT generate_series(1, %d)", owners), 0, 4))
	}
	plan, findings := r.assess("owners.owner_id")
	if r.adopt(plan); len(findings) > 0 {
		refusedBy = findings[0].Rule
		r.refusesMove(refusedBy)
		if _, findings = r.correct([]session{c0, r.in("c1"), twin}, "owners.owner_id"); len(findings) > 0 {
			r.Fatalf("the proposed SQL leaves %v", findings)
		}
	}

	r.until("both cells have their IDs", func() bool { return r.in("c1").value("SELECT document->'lane' FROM tripod_cell.state") != "" })
	step := 0
	changeRows := func() {
		for range 8 {
			step++
			owner := 1 + s.IntN(owners+5)
			statements := s.change(owner, step)
			// The application's time zone differs from that of the guard's sessions.
			r.in(c0.value("SELECT tripod.owner(" + s.key.of(fmt.Sprint(owner)) + "::text)")).run("SET LOCAL timezone = 'Asia/Kathmandu';" + statements)
			twin.run("SET LOCAL timezone = 'Asia/Kathmandu';" + statements)
		}
	}
	r.beginMove("3-7", "c0", "c1")
	for _, phase := range []v1alpha1.SlotMovePhase{v1alpha1.SlotsCopying, v1alpha1.SlotsComparing, v1alpha1.SlotsFollowing} {
		r.reach(phase)
		changeRows()
	}
	r.endMove("")
	changeRows()
	r.mustCleanUp()

	for _, t := range append(s.tables, randomTable{name: "owners"}) {
		// The proposed SQL can add a random row ID.
		columns := twin.value(`SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute
			WHERE attrelid = $table$` + t.name + `$table$::regclass AND attnum > 0 AND NOT attisdropped AND attname <> 'row_id'`)
		query := "SELECT ROW(" + columns + ") FROM " + t.name
		split := slices.Concat(c0.column(query), r.in("c1").column(query))
		if diff := cmp.Diff(slices.Sorted(slices.Values(twin.column(query))), slices.Sorted(slices.Values(split))); diff != "" {
			r.Errorf("table %s differs from its twin: %s", t.name, diff)
		}
		for _, cell := range []string{"c0", "c1"} {
			r.in(cell).returns(0, "SELECT count(*) FROM "+t.name+" WHERE NOT tripod.owns(owner_id::text)")
		}
	}
	return refusedBy
}
