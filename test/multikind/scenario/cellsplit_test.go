package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"k8s.io/apimachinery/pkg/runtime"

	cellclient "tripod.dev/tripod/cells"
	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

const postgreSQLBinaries = "/usr/lib/postgresql/15/bin/"

// splitCells have the node ports from 30500 on.
var splitCells = []string{"ledger-a", "ledger-b", "ledger-c"}

// split divides another project's database, which has the keys 1 to 3, by the manual.
type split struct {
	*Bank
	t *testing.T
	// template is the substitution for the guide's template.yaml.
	template []string
	// hosts has the node address of each center.
	hosts    []string
	sessions map[string]*pgx.Conn
}

// deployEmptyDatabase deploys ledger-a without the ledger's API, which would create its own tables.
func deployEmptyDatabase(t *testing.T) *split {
	s := &split{Bank: &Bank{fleet: fleetForCells(t)}, t: t, sessions: map[string]*pgx.Conn{}}
	noError(t, s.applyShared(t.Context()))
	template, apiResource := s.keySpace.Spec.Template, regexp.MustCompile(`,\{"apiVersion":"[^"]*","kind":"\w*","name":"\$\{cell\}-api"\}`)
	for i, object := range template.Objects {
		template.Objects[i].Raw = apiResource.ReplaceAll(object.Raw, nil)
	}
	template.Objects = slices.DeleteFunc(template.Objects, func(object runtime.RawExtension) bool { return bytes.Contains(object.Raw, []byte("${cell}-api")) })
	s.template = templatePatch(t, template)
	for _, c := range s.fleet.Lab.Centers() {
		s.hosts = append(s.hosts, c.Address.String())
	}
	deployFirstCell(t, s.Bank)
	return s
}

// url finds the primary of a cell without the hub.
func (s *split) url(cell string) string {
	port := fmt.Sprint(":", 30500+slices.Index(splitCells, cell))
	return fmt.Sprintf("postgresql://%s:%s@%s/%s?sslmode=require&connect_timeout=2&target_session_attrs=primary",
		cells.User, cells.Password, strings.Join(s.hosts, port+",")+port, cells.Database)
}

func (s *split) connect(cell string) *pgx.Conn {
	s.t.Helper()
	if s.sessions[cell] == nil {
		conn, err := pgx.Connect(s.t.Context(), s.url(cell))
		noError(s.t, err)
		s.t.Cleanup(func() { conn.Close(context.Background()) })
		s.sessions[cell] = conn
	}
	return s.sessions[cell]
}

func (s *split) inCell(cell, statements string) {
	s.t.Helper()
	_, err := s.connect(cell).Exec(s.t.Context(), statements)
	noError(s.t, err)
}

func queryCell[T any](s *split, cell, query string) (value T) {
	s.t.Helper()
	noError(s.t, s.connect(cell).QueryRow(s.t.Context(), query).Scan(&value))
	return value
}

func (s *split) execute(command *exec.Cmd) string {
	s.t.Helper()
	out, err := command.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, out[max(0, len(out)-2000):])
	}
	return string(out)
}

func (s *split) await(what string, limit time.Duration, condition func() bool) {
	s.t.Helper()
	noError(s.t, s.waitFor(what, limit, condition))
}

func (s *split) waitFor(what string, limit time.Duration, condition func() bool) error {
	return s.fleet.await(s.t.Context(), limit, what, func(context.Context) (string, error) {
		if condition() {
			return "", nil
		}
		return "it has not happened", nil
	})
}

// createKeySpace gives each key a slot of its own, as the manual advises for few keys.
func (s *split) createKeySpace(key string) {
	file := exampleFile(s.t, "keyspace.yaml", "")
	s.fleet.follows(s.t, "cell-schemas", "Assess a database", slices.Concat(file, exampleFile(s.t, "changes.sql", ""),
		[]string{"accounts.id", key, "$DATABASE_URL", s.url("ledger-a"), "psql ", postgreSQLBinaries + "psql "})...)
	proposal, err := os.ReadFile(file[1])
	noError(s.t, err)
	s.fleet.follows(s.t, "split-a-database", "Create the KeySpace",
		exampleFile(s.t, "keyspace.yaml", strings.Replace(string(proposal), "slots: 1000", "slots: 3", 1))...)
}

// routingDriver sends each transaction to the cell that owns its key, and learns the owners from refusals.
type routingDriver struct {
	// A transaction is in doubt if its connection was lost.
	acknowledged, inDoubt atomic.Int64
}

func (d *routingDriver) run(ctx context.Context, s *split, transaction func(key int) string) {
	owners, conns := map[int]string{1: "ledger-a", 2: "ledger-a", 3: "ledger-a"}, map[string]*pgx.Conn{}
	for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
		key := 1 + rand.N(len(owners))
		cell := owners[key]
		if conns[cell] == nil {
			if conns[cell], _ = pgx.Connect(ctx, s.url(cell)); conns[cell] == nil {
				continue
			}
			defer conns[cell].Close(context.Background())
		}
		limited, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
		_, err := conns[cell].Exec(limited, fmt.Sprintf("SELECT tripod.enter(%d); %s", key, transaction(key)))
		cancel()
		failure, _ := errors.AsType[*pgconn.PgError](err)
		const readOnly, deadlock = "25006", "40P01"
		switch refusal, refused := cellclient.AsRefusal(err); {
		case err == nil:
			d.acknowledged.Add(1)
		case refused:
			owners[key] = refusal.Cell
		case conns[cell].IsClosed():
			d.inDoubt.Add(1)
			conns[cell] = nil
		case failure != nil && failure.Code == readOnly:
			conns[cell] = nil
		case failure == nil || failure.Code != deadlock:
			s.t.Errorf("the transaction of key %d failed: %v", key, err)
			return
		}
	}
}

func (d *routingDriver) awaitWrites(s *split) error {
	before := d.acknowledged.Load()
	return s.waitFor("clients write", 3*time.Minute, func() bool { return d.acknowledged.Load() > before+100 })
}

// divideUnderLoad adds two cells, each of which gets one key. The center of the first cell loses power during the first move.
func (s *split) divideUnderLoad(transaction func(key int) string) *routingDriver {
	ctx, stop := context.WithCancel(s.t.Context())
	var clients, faults sync.WaitGroup
	defer clients.Wait()
	defer faults.Wait()
	defer stop()
	d := &routingDriver{}
	for range 3 {
		clients.Go(func() { d.run(ctx, s, transaction) })
	}
	noError(s.t, d.awaitWrites(s))
	faults.Go(func() {
		if err := s.loseSourceDuringMove(ctx, d); err != nil {
			s.t.Error(err)
		}
	})
	s.fleet.follows(s.t, "split-a-database", "Add two cells", s.template...)
	faults.Wait()
	clear(s.sessions)
	noError(s.t, s.AwaitDatabases(ctx))
	noError(s.t, d.awaitWrites(s))
	wantSlots(s.t, s.Bank, map[string]int32{"ledger-a": 1, "ledger-b": 1, "ledger-c": 1})
	must(s.t)(s.fleet.Tripodctl(ctx, "cells", "cleanup", keySpaceName))
	return d
}

func (s *split) loseSourceDuringMove(ctx context.Context, d *routingDriver) error {
	awaitMove := func(what string, reached func(*v1alpha1.SlotMoveStatus) bool) error {
		return s.fleet.await(ctx, 10*time.Minute, what, func(ctx context.Context) (string, error) {
			var k v1alpha1.KeySpace
			if err := s.get(ctx, cells.KeySpace, &k); err != nil || k.Status.Move != nil && reached(k.Status.Move) {
				return "", err
			}
			return fmt.Sprintf("the move is %+v", k.Status.Move), nil
		})
	}
	if err := awaitMove("rows are being copied", func(m *v1alpha1.SlotMoveStatus) bool { return m.Phase == v1alpha1.SlotsCopying && m.CopiedRows > 0 }); err != nil {
		return err
	}
	if _, err := s.fleet.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: "north-1"}); err != nil {
		return err
	}
	if err := d.awaitWrites(s); err != nil {
		return err
	}
	if err := s.fleet.Repair(ctx); err != nil {
		return err
	}
	return awaitMove("the copy has started again", func(m *v1alpha1.SlotMoveStatus) bool { return m.Attempt > 1 })
}

// checkCount requires that the cells together have each acknowledged transaction once.
func (s *split) checkCount(d *routingDriver, query string) {
	var found int64
	for _, cell := range splitCells {
		found += queryCell[int64](s, cell, query)
	}
	acknowledged, inDoubt := d.acknowledged.Load(), d.inDoubt.Load()
	if s.t.Logf("%d acknowledged, %d in doubt, %d found", acknowledged, inDoubt, found); found < acknowledged || found > acknowledged+inDoubt {
		s.t.Error("transactions were lost or repeated")
	}
}

// checkRefusesTwoCells sends a transaction that writes key 1 and then key 2 to the owner of key 1. The later checks would find its first write.
func (s *split) checkRefusesTwoCells(transaction string) {
	_, err := s.connect(s.Owner(1)).Exec(s.t.Context(), transaction)
	if refusal, refused := cellclient.AsRefusal(err); !refused || refusal.Cell != s.Owner(2) {
		s.t.Errorf("a transaction for two cells returned %v, want a refusal that names %s", err, s.Owner(2))
	}
}
