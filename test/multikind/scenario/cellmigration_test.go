package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/deploy/cells"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// cellMigration updates every row of a table, which fails in a cell that still has moved rows.
const cellMigration = `
  - name: %[1]s
    migrations:
    - name: schema
      job:
        image: tripod.dev/postgresql:15
        command: [/usr/lib/postgresql/15/bin/psql, "postgresql://ledger@%[1]s-rw/ledger", -c,
          "ALTER TABLE accounts ADD opened date DEFAULT current_date; UPDATE accounts SET opened = '2026-01-01'"]
        env: {PGPASSWORD: ledger-demo-only}`

func TestS190AMigrationReachesEveryCell(t *testing.T) {
	f, ctx := fleetForCells(t), t.Context()
	b, err := f.DeployCells(ctx, true)
	noError(t, err)
	kubectl := func(arguments ...string) string {
		return must(t)(f.Kubectl(ctx, nil, append([]string{"--context", "hub", "-n", cells.Namespace}, arguments...)...))
	}
	awaitField := func(object, path, want string) {
		noError(t, f.await(ctx, 3*time.Minute, object+" has "+want, func(context.Context) (string, error) {
			if got := kubectl("get", object, "-o", "jsonpath="+path); !strings.Contains(got, want) {
				return kubectl("get", object, "-o", "jsonpath={.status}"), nil
			}
			return "", nil
		}))
	}
	inCellB := func(statement string) {
		f.kubectlIn(t, "north-2", "", "-n", cells.Namespace, "exec", "ledger-b-db-0", "--", "psql", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-d", cells.Database,
			"-c", statement)
	}
	stageReleases(t, b, `{"trigger": "Manual", "pods": {}}`)
	load := b.Start(ctx, cellload.Config{PerSecond: 10})
	noError(t, b.AwaitTransfers(ctx, load, 50))
	must(t)(b.Move(ctx, "0-199", "ledger-c"))

	inCellB("ALTER TABLE accounts ADD opened text")
	awaitField("keyspace/"+cells.KeySpace, "{.status.findings[*].rule}", "SchemaDrift")
	order := "apiVersion: tripod.dev/v1alpha1\nkind: ReleaseOrder\nmetadata: {name: opened, namespace: bank}\nspec:\n  applications:"
	for _, cell := range b.keySpace.Spec.Cells {
		awaitField("placement/"+cell.Name, "{.status.release.stableRevision}", "1")
		order += fmt.Sprintf(cellMigration, cell.Name)
	}
	file := filepath.Join(t.TempDir(), "order.yaml")
	noError(t, os.WriteFile(file, []byte(order), 0o600))
	must(t)(f.Tripodctl(ctx, "release", "create", "-f", file, "--wait=false"))
	awaitField("releaseorder/opened", "{.status.reason} {.status.currentStep}", "MigrationFailed remaining/ledger-b/")

	run := regexp.MustCompile(`(?m)^run (\S+)$`).FindStringSubmatch(must(t)(b.Move(ctx, "200-209", "ledger-c", "--detach")))[1]
	awaitField("recoveryrun/"+run, "{.status.reason}", "MigrationInProgress")
	inCellB("ALTER TABLE accounts DROP opened")
	must(t)(f.Tripodctl(ctx, "release", "resume", "bank/opened", "--retry"))
	awaitField("releaseorder/opened", "{.status.phase} {.status.steps[*].attempt}", "Succeeded 1 2 1")
	awaitField("recoveryrun/"+run, "{.status.phase}", "Completed")
	awaitField("keyspace/"+cells.KeySpace, `{.status.conditions[?(@.type=="SchemaValid")].status}`, "True")
	stopWithoutFailures(t, b, load)
	auditCells(t, b)
}

// stageReleases sets spec.release in the Placements of all cells.
func stageReleases(t *testing.T, b *Bank, policy string) {
	must(t)(b.fleet.atHub(t, "-n", cells.Namespace, "patch", "keyspace", cells.KeySpace, "--type", "json", "-p",
		fmt.Sprintf(`[{"op": "add", "path": "/spec/template/objects/%d/spec/release", "value": %s}]`, templateIndex(b, "Placement"), policy)))
}

// templateIndex returns the position of the first object of a kind in the cells' template.
func templateIndex(b *Bank, kind string) int {
	return slices.IndexFunc(b.keySpace.Spec.Template.Objects, func(o runtime.RawExtension) bool {
		var object metav1.TypeMeta
		return json.Unmarshal(o.Raw, &object) == nil && object.Kind == kind
	})
}
