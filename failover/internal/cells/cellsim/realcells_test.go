package cellsim

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

var realTimeout = flag.Duration("wait", 2*time.Minute, "how long a test waits for real databases")

// realCells is a world whose databases are PostgreSQL servers with the guard's code. It has 10 slots, which c0 owns at first.
type realCells struct {
	*testing.T
	*world
	sessions map[string]*pgx.Conn
}

func startServers(t *testing.T, count int) (servers []*celltest.Server) {
	for range count {
		servers = append(servers, celltest.Start(t))
	}
	return servers
}

func useServers(t *testing.T, servers []*celltest.Server) realCells {
	r := realCells{t, newWorld(1, len(servers), 10), map[string]*pgx.Conn{}}
	spec := &r.keySpace.Spec
	spec.Database, spec.RetainMovedRowsSeconds, spec.Cells[0].InitialSlots = celltest.Database, 1<<30, "0-9"
	for i, d := range r.databases {
		d.server, d.dataset = servers[i].In(t), d.dataset.DeepCopy()
		d.dataset.Spec.Members = []v1alpha1.DatasetMember{{Cluster: d.dataset.Status.Primary, Address: d.server.Address()}}
		d.dataset.Status.Epoch++
	}
	t.Cleanup(func() {
		for _, conn := range r.sessions {
			conn.Close(context.Background())
		}
	})
	return r
}

func (r realCells) reset() {
	for _, d := range r.databases {
		d.server.Reset()
	}
}

func (r realCells) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r realCells) connect(dsn string) *pgx.Conn {
	if r.sessions[dsn] == nil {
		config, err := pgx.ParseConfig(dsn)
		r.must(err)
		config.DefaultQueryExecMode = pgx.QueryExecModeExec
		r.sessions[dsn], err = pgx.ConnectConfig(r.Context(), config)
		r.must(err)
	}
	return r.sessions[dsn]
}

// session is a connection of the application, or of the superuser.
type session struct {
	realCells
	conn *pgx.Conn
}

func (r realCells) in(cell string) session {
	return session{r, r.connect(r.database(cell).server.DSN())}
}

func (r realCells) asSuperuser(cell string) session {
	return session{r, r.connect(r.database(cell).server.SuperuserDSN())}
}

func (r realCells) inAll(sql string) {
	r.Helper()
	for _, d := range r.databases {
		r.in(d.name).run(sql)
	}
}

func (s session) run(sql string) session {
	s.Helper()
	if _, err := s.conn.Exec(s.Context(), sql); err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	return s
}

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func (s session) fails(code, sql string) {
	s.Helper()
	if _, err := s.conn.Exec(s.Context(), sql); sqlState(err) != code {
		s.Errorf("%s: got %v, want SQLSTATE %s", sql, err, code)
	}
}

func (s session) column(sql string) []string {
	s.Helper()
	rows, _ := s.conn.Query(s.Context(), "SELECT coalesce(value::text, '') FROM ("+sql+") AS result(value)")
	values, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	return values
}

func (s session) value(sql string) string { s.Helper(); return strings.Join(s.column(sql), " ") }

func (s session) returns(want any, sql string) {
	s.Helper()
	if got := s.value(sql); got != fmt.Sprint(want) {
		s.Errorf("%s: got %s, want %v", sql, got, want)
	}
}

func (s session) eventuallyReturns(want any, sql string) {
	s.Helper()
	s.until(fmt.Sprint(sql, " returns ", want), func() bool { return s.value(sql) == fmt.Sprint(want) })
}

// until runs the hub, whose clock is much faster than that of the databases.
func (r realCells) until(what string, condition func() bool) {
	r.Helper()
	for began, pace := time.Now(), time.Tick(2*time.Millisecond); !condition(); <-pace {
		if r.tick(); time.Since(began) > *realTimeout {
			r.Fatalf("waited in vain until %s:\n%+v\n%+v", what, r.keySpace.Status, r.keySpace.Status.Move)
		}
	}
}

// declare sets the tables. Each is NAME/KEY, NAME/reference or NAME/local. The word "managed" turns managed IDs on.
func (r realCells) declare(entries ...string) {
	r.editSpec(func(spec *v1alpha1.KeySpaceSpec) {
		var layout cellcommand.Layout
		for _, entry := range entries {
			switch name, key, _ := strings.Cut(entry, "/"); key {
			case "":
				layout.Lanes = cellcommand.DefaultLanes
			case "reference":
				layout.ReferenceTables, layout.ReferenceCell = append(layout.ReferenceTables, cellcommand.Table{Name: name}), "c0"
			case "local":
				layout.LocalTables = append(layout.LocalTables, cellcommand.Table{Name: name})
			default:
				layout.Tables = append(layout.Tables, cellcommand.Table{Name: name, Key: key})
			}
		}
		keyspaces.SetLayout(spec, layout)
	})
}

func (r realCells) condition(name string) metav1.Condition {
	if c := meta.FindStatusCondition(r.keySpace.Status.Conditions, name); c != nil && c.ObservedGeneration == r.keySpace.Generation {
		return *c
	}
	return metav1.Condition{}
}

func (r realCells) awaitReady() {
	r.Helper()
	r.until("the KeySpace is ready and examined", func() bool {
		return r.condition(v1alpha1.ConditionReady).Status == metav1.ConditionTrue && r.condition(v1alpha1.ConditionSchemaValid).Status != ""
	})
}

func (r realCells) start(entries ...string) {
	r.Helper()
	r.declare(entries...)
	r.awaitReady()
}

// awaitFinding waits for a finding that names each of the objects.
func (r realCells) awaitFinding(rule cellcommand.Rule, objects ...string) {
	r.Helper()
	for _, object := range objects {
		r.until(fmt.Sprint("a finding of rule ", rule, " names ", object), func() bool {
			return slices.ContainsFunc(r.keySpace.Status.Findings, func(f v1alpha1.SchemaFinding) bool {
				return f.Rule == string(rule) && strings.Contains(f.Message, object)
			})
		})
	}
}

func (r realCells) awaitValid() {
	r.Helper()
	r.until("there is no finding", func() bool { return r.condition(v1alpha1.ConditionSchemaValid).Status == metav1.ConditionTrue })
}

func (r realCells) beginMove(set, from, to string) {
	r.startRun(v1alpha1.SlotMove{Slots: set, From: from, To: to})
	r.run.Spec.PauseLimitSeconds = 3600
}

// reach stops at a phase, or at the end of the run.
func (r realCells) reach(phase v1alpha1.SlotMovePhase) {
	r.Helper()
	r.until("the move is "+string(phase), func() bool { return r.phase() == phase || r.runEnded() })
}

// endMove requires that the run completes, or that it is aborted with a message that names the cause.
func (r realCells) endMove(cause string) {
	r.Helper()
	r.until("the move has ended", func() bool {
		st := r.keySpace.Status
		return r.runEnded() && st.Move == nil && !slices.ContainsFunc(st.Cells, func(c v1alpha1.CellStatus) bool { return c.Epoch < st.Epoch })
	})
	if st := r.run.Status; (st.Phase == v1alpha1.RunCompleted) != (cause == "") || !strings.Contains(st.Message, cause) {
		r.Fatalf("the run is %s with %q, want the cause %q", st.Phase, st.Message, cause)
	}
}

func (r realCells) move(set, from, to string) {
	r.Helper()
	r.beginMove(set, from, to)
	r.endMove("")
}

// refusesMove also requires that nothing was copied.
func (r realCells) refusesMove(rule cellcommand.Rule) {
	r.Helper()
	r.beginMove("5-9", "c0", "c1")
	if r.endMove(string(rule)); r.run.Status.SlotMoves[0].Attempt > 0 {
		r.Error("the copy had begun")
	}
}

func (r realCells) annotate(name, value string) {
	r.keySpace = r.keySpace.DeepCopy()
	metav1.SetMetaDataAnnotation(&r.keySpace.ObjectMeta, name, value)
	r.keySpace.ResourceVersion = r.nextRevision()
}

// cleanUp returns what the cleanup has kept.
func (r realCells) cleanUp() (kept string) {
	r.Helper()
	r.annotate(v1alpha1.AnnotationCleanUp, strconv.FormatInt(r.keySpace.Status.Epoch, 10))
	r.until("the cleanups have ended", func() bool {
		for _, cleanup := range r.keySpace.Status.Cleanups {
			if kept = cleanup.Message; !strings.Contains(kept, string(cellcommand.RuleMisplacedRows)) {
				kept = ""
				return false
			}
		}
		return true
	})
	return kept
}

func (r realCells) mustCleanUp() {
	r.Helper()
	r.cleanUp()
	r.until("all moved rows are deleted", func() bool { return len(r.keySpace.Status.Cleanups) == 0 })
}

// assess does what tripodctl cells assess does, as the application's role.
func (r realCells) assess(keys ...string) (schemarules.Plan, []cellcommand.Finding) {
	r.Helper()
	conn, err := schemarules.Connect(r.Context(), r.databases[0].server.DSN())
	r.must(err)
	defer conn.Close(r.Context())
	plan, err := schemarules.Propose(r.Context(), conn, keys)
	r.must(err)
	findings, err := schemarules.Assess(r.Context(), conn, plan)
	r.must(err)
	return plan, findings
}

// correct runs the proposed SQL in the sessions until no finding has any, and returns the remaining findings.
func (r realCells) correct(sessions []session, keys ...string) (schemarules.Plan, []cellcommand.Finding) {
	r.Helper()
	for round := 1; ; round++ {
		plan, findings := r.assess(keys...)
		script := schemarules.Script(findings)
		if script == "" || round > 3 {
			return plan, findings
		}
		for _, s := range sessions {
			s.run(script)
		}
	}
}

// adopt creates the KeySpace that an assessment has proposed.
func (r realCells) adopt(plan schemarules.Plan) {
	r.Helper()
	plan.ReferenceCell = "c0"
	r.editSpec(func(spec *v1alpha1.KeySpaceSpec) {
		if keyspaces.SetLayout(spec, plan.Layout); plan.Hashed {
			spec.KeyType = v1alpha1.KeyHashed
		}
	})
	r.awaitReady()
}
