package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/internal/cellload"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/lab"
)

// fleetForCells returns a lab without the single ledger, because the cells alone keep two cores busy. The lab ends with the test.
func fleetForCells(t *testing.T) *Fleet {
	t.Helper()
	if err := FindTraefik(binDir(t)); err != nil && !traefikRequired() {
		t.Skipf("this scenario needs gateways, but %v", err)
	}
	record(t)
	if shared.fleet != nil {
		discardLab(t)
	}
	t.Cleanup(func() { discardLab(t) })
	tell, _ := narrate(os.Stdout)
	f, err := Boot(t.Context(), lab.Config{Name: labName(), BinDir: binDir(t), Nodes: lab.NodesReal}, tell)
	noError(t, err)
	t.Cleanup(func() { f.explainRuns(t) })
	return f
}

func auditCells(t *testing.T, b *Bank) {
	t.Helper()
	report, err := b.Audit(t.Context())
	noError(t, err)
	t.Logf("audit: %+v", report)
	shared.played.Lost, shared.played.Duplicated = &report.Lost, &report.Duplicated
	noError(t, report.Err())
}

// stopWithoutFailures stops a load after every cell has answered it, and returns its transfers.
func stopWithoutFailures(t *testing.T, b *Bank, load *cellload.Load) cellload.Transfers {
	t.Helper()
	noError(t, b.AwaitReady(t.Context()))
	noError(t, b.AwaitTransfers(t.Context(), load, 20))
	transfers := load.Stop()
	t.Logf("the slowest of %d transfers took %s", len(transfers), transfers.Latency(100))
	if failed := transfers.Failed(); len(failed) > 0 {
		t.Errorf("%d of %d transfers failed, first %+v", len(failed), len(transfers), failed[0])
	}
	return transfers
}

// moveSlotsSouth moves 100 slots from north-1 to south-1 under load, and requires that no request fails.
func moveSlotsSouth(t *testing.T, b *Bank) {
	t.Helper()
	ctx := t.Context()
	load := b.Start(ctx, cellload.Config{PerSecond: transferRate})
	noError(t, b.AwaitTransfers(ctx, load, 50))
	t.Log(must(t)(b.Move(ctx, "200-299", "ledger-c")))
	moved := stopWithoutFailures(t, b, load).Where(func(t cellload.Transfer) bool { return t.Slot()/100 == 2 })
	if first, last := moved[0].Cluster, moved[len(moved)-1].Cluster; first != "north-1" || last != "south-1" {
		t.Errorf("the moved slots were served by %s and then by %s, want north-1 and then south-1", first, last)
	}
}

// wantReadsFromPrimary bypasses the routes, as an outdated route does, and requires that no standby answers a read of a cell's account.
func wantReadsFromPrimary(t *testing.T, b *Bank, account int32, primary string) {
	t.Helper()
	for _, c := range b.fleet.Lab.Centers() {
		read := cellload.ReadOverHTTP(net.JoinHostPort(c.Address.String(), cellNodePort(b.keySpace, account)))
		if _, node, err := read(t.Context(), int64(account)); err != nil || node != primary {
			t.Errorf("a read that the pod in %s received was answered by %q, want %s: %v", c.Name, node, primary, err)
		}
	}
}

func TestS107CellsSurviveAMoveAndALostCenter(t *testing.T) {
	f, ctx := fleetForCells(t), t.Context()
	b, err := f.DeployCells(ctx, true)
	noError(t, err)
	moveSlotsSouth(t, b)
	wantReadsFromPrimary(t, b, 1, "north-1")

	result, seen, err := b.LoseCenter(ctx, "south-1", "north-1")
	noError(t, err)
	t.Logf("%+v\n%+v", result, seen)
	shared.played.RTO = &result.RTOSeconds
	if result.RTOSeconds > cellRTOObjective || !result.EvidenceVerified {
		t.Errorf("want a failover within %.0f s and with verified evidence", cellRTOObjective)
	}
	for _, cell := range seen {
		if !cell.LostPrimary() && cell.Retried > 0 {
			t.Errorf("%s kept its primary, but %d of its requests failed: %s", cell.Cell, cell.Retried, cell.FirstError)
		}
	}
	auditCells(t, b)
}

func TestS108ADatabaseIsSplitIntoCells(t *testing.T) {
	f, ctx := fleetForCells(t), t.Context()
	b := deployUnsplitLedger(t, f)
	template := templatePatch(t, b.keySpace.Spec.Template)
	load := b.Start(ctx, cellload.Config{PerSecond: 10})
	f.follows(t, "split-a-database", "Create the KeySpace", exampleFile(t, "keyspace.yaml", manual.Manifests(t, "split-a-database", "Create the KeySpace")[0])...)
	f.follows(t, "split-a-database", "Add two cells", template...)
	noError(t, b.AwaitReady(ctx))
	wantSlots(t, b, map[string]int32{"ledger-a": 333, "ledger-b": 333, "ledger-c": 333})
	f.follows(t, "split-a-database", "Drain a cell")
	stopWithoutFailures(t, b, load)
	wantSlots(t, b, map[string]int32{"ledger-a": 500, "ledger-b": 500})
	auditCells(t, b)

	f.follows(t, "split-a-database", "Add a global cell")
	noError(t, b.AwaitReady(ctx))
	awaitSuccess(t, f, httpload.Request{Method: http.MethodPut, Host: "ledger-global.bank.example.test", Path: "/rates/EUR?rate=1.1"})
	awaitSuccess(t, f, httpload.Request{Host: cells.Host, Path: "/rates/EUR"})
	for _, c := range f.Lab.Centers() {
		readers := f.kubectlIn(t, c.Name, "", "-n", cells.Namespace, "exec", "ledger-global-db-0", "--", "psql", "-h", "/var/lib/tripod-db/run", "-U", "postgres",
			"-c", "SELECT query FROM pg_stat_activity WHERE usename = 'ledger'")
		says(t, readers, "FROM rates")
	}
}

func wantSlots(t *testing.T, b *Bank, atLeast map[string]int32) {
	t.Helper()
	for _, c := range b.keySpace.Status.Cells {
		if c.Slots < atLeast[c.Name] {
			t.Errorf("%s owns %d slots, want %d", c.Name, c.Slots, atLeast[c.Name])
		}
	}
}

// deployUnsplitLedger creates the starting point of the guide from the cells' template: one ordinary Application, and no KeySpace.
func deployUnsplitLedger(t *testing.T, f *Fleet) *Bank {
	t.Helper()
	b := &Bank{fleet: f, gateways: true}
	noError(t, b.applyShared(t.Context()))
	deployFirstCell(t, b)
	awaitSuccess(t, f, httpload.Request{Method: http.MethodPost, Host: cells.Host, Path: "/accounts/1/transfers?id=first&to=999&amount=1"})
	return b
}

// deployFirstCell applies the template's objects for ledger-a.
func deployFirstCell(t *testing.T, b *Bank) {
	t.Helper()
	f := b.fleet
	unsplit := strings.NewReplacer(
		"@${cell}-db/", "@ledger-a-rw/", "${cell}", "ledger-a", `"${{databasePort}}"`, "30500", "${databasePort}", "30500", `"${{apiPort}}"`, "30550",
		`{"name":"CELL",`, `{"name":"STANDALONE","value":"true"},{"name":"CELL",`, `"credentialsSecret"`, `"wal_level":"logical","credentialsSecret"`,
		`"south-1","parameters"`, `"south-1","link":"Asynchronous","parameters"`, `"parameters"`, `"link":"Synchronous","parameters"`)
	var manifests string
	for _, object := range b.keySpace.Spec.Template.Objects {
		manifests += unsplit.Replace(string(object.Raw)) + "\n"
	}
	must(t)(f.Kubectl(t.Context(), strings.NewReader(manifests), "--context", "hub", "-n", cells.Namespace, "apply", "-f", "-"))
	noError(t, f.awaitEvery(t.Context(), time.Second, 3*time.Minute, "the database is protected", func(ctx context.Context) (string, error) {
		return b.checkDatabase(ctx, "ledger-a")
	}))
}

// templatePatch writes the file template.yaml of the guide, and returns its substitution.
func templatePatch(t *testing.T, template *v1alpha1.CellTemplate) []string {
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"template": template}})
	noError(t, err)
	return exampleFile(t, "template.yaml", string(patch))
}

// exampleFile returns the substitution that makes the manual's commands use a temporary file.
func exampleFile(t *testing.T, name, content string) []string {
	path := filepath.Join(t.TempDir(), name)
	noError(t, os.WriteFile(path, []byte(content), 0o600))
	return []string{name, path}
}

// awaitSuccess waits until a request succeeds through every gateway.
func awaitSuccess(t *testing.T, f *Fleet, request httpload.Request) {
	t.Helper()
	noError(t, f.awaitEvery(t.Context(), time.Second, time.Minute, request.Path+" succeeds", func(ctx context.Context) (_ string, err error) {
		for _, gateway := range f.throughEveryGateway(f.apiRead) {
			request.Address = gateway.Address
			err = errors.Join(err, request.Send(ctx, 1).Err())
		}
		return "", err
	}))
}
