package cells

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
	"tripod.dev/tripod/internal/exit"
)

// assessment is the result of the command assess, and its JSON output.
type assessment struct {
	KeySpace v1alpha1.KeySpace     `json:"keySpace"`
	Findings []cellcommand.Finding `json:"findings"`
}

type assessOptions struct {
	keys       []string
	file, cell string
}

func newAssessCommand() *cobra.Command {
	var options assessOptions
	var format string
	c := &cobra.Command{
		Use:   "assess DATABASE_URL (--key TABLE.COLUMN | -f FILE)",
		Short: "Propose a KeySpace for a PostgreSQL database, and list what keeps its rows from moving",
		Long: `Propose a KeySpace for a PostgreSQL database, and list what keeps its rows from moving.

The command connects directly to the database, only reads, and needs no hub. It takes a password
from PGPASSWORD or ~/.pgpass. With --key, it follows foreign keys and column names to find the
keyed tables, and declares each other table as reference or local. Review that proposal, and
check your edited version with -f.

-o keyspace prints only the KeySpace, and -o sql only the statements that remove the obstacles.
They take locks and can change what the application may rely on, so review them first. Repeat the
command afterwards, because a new key column reveals further obstacles.

With the formats table and json, exit code 2 means that there is an obstacle.`,
		Example: `  tripodctl cells assess postgresql://ledger@db.example.test/ledger --key accounts.id
  tripodctl cells assess postgresql://ledger@db.example.test/ledger -f keyspace.yaml -o sql`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := options.assess(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return result.print(cmd.OutOrStdout(), format)
		},
	}
	c.Flags().StringArrayVar(&options.keys, "key", nil, "the key, as `[SCHEMA.]TABLE.COLUMN`; repeat it for tables in which the command misses the key")
	c.Flags().StringVarP(&options.file, "filename", "f", "", "a file with the KeySpace to check, instead of a proposal")
	c.Flags().StringVar(&options.cell, "cell", "", "the `NAMESPACE/APPLICATION` that has the database, and becomes the first cell")
	c.MarkFlagsOneRequired("key", "filename")
	c.MarkFlagsMutuallyExclusive("key", "filename")
	c.MarkFlagsMutuallyExclusive("cell", "filename")
	output.Flag(c, &format, "table", "json", "keyspace", "sql")
	return c
}

func (o assessOptions) assess(ctx context.Context, address string) (result assessment, err error) {
	var plan schemarules.Plan
	if o.file != "" {
		if result.KeySpace, err = readKeySpace(o.file); err != nil {
			return result, err
		}
		plan = schemarules.Plan{Layout: keyspaces.Layout(&result.KeySpace), Hashed: keyspaces.Scheme(&result.KeySpace).Hashed}
	}
	db, err := schemarules.Connect(ctx, address)
	if err != nil {
		return result, fmt.Errorf("cannot connect to the database: %w", err)
	}
	defer db.Close(ctx)
	if o.file == "" {
		if plan, err = schemarules.Propose(ctx, db, o.keys); err != nil {
			return result, err
		}
		if result.KeySpace, err = o.keySpace(plan, cmp.Or(db.Config().Database, db.Config().User)); err != nil {
			return result, err
		}
	}
	result.Findings, err = schemarules.Assess(ctx, db, plan)
	return result, err
}

func readKeySpace(path string) (k v1alpha1.KeySpace, _ error) {
	text, err := textfile.Read(path)
	if err != nil {
		return k, err
	}
	if err := textfile.DecodeYAML(text, &k); err != nil {
		return k, fmt.Errorf("%s is not a KeySpace: %w", path, err)
	}
	if k.Kind != "KeySpace" || len(k.Spec.Tables) == 0 {
		return k, fmt.Errorf("%s must contain one KeySpace with spec.tables", path)
	}
	if k.Spec.KeyType != "" && !slices.Contains([]v1alpha1.KeyType{v1alpha1.KeyNumeric, v1alpha1.KeyHashed}, k.Spec.KeyType) {
		return k, fmt.Errorf("spec.keyType in %s must be Numeric or Hashed", path)
	}
	return k, nil
}

func (o assessOptions) keySpace(plan schemarules.Plan, database string) (k v1alpha1.KeySpace, _ error) {
	namespace, cell, qualified := strings.Cut(cmp.Or(o.cell, "default/first-cell"), "/")
	if !qualified || namespace == "" || cell == "" {
		return k, errors.New("--cell must have the form NAMESPACE/APPLICATION, for instance bank/ledger-a")
	}
	k.APIVersion, k.Kind, k.ObjectMeta = v1alpha1.GroupVersion.String(), "KeySpace", metav1.ObjectMeta{Namespace: namespace, Name: "accounts"}
	k.Spec = v1alpha1.KeySpaceSpec{KeyType: v1alpha1.KeyNumeric, Slots: 1000, Database: database,
		Cells: []v1alpha1.Cell{{Name: cell, Origin: v1alpha1.CellExisting}}}
	if plan.Hashed {
		k.Spec.KeyType = v1alpha1.KeyHashed
	}
	plan.ReferenceCell = cell
	keyspaces.SetLayout(&k.Spec, plan.Layout)
	return k, nil
}

func (a assessment) print(w io.Writer, format string) error {
	var verdict error
	if len(a.Findings) > 0 {
		verdict = exit.ErrNotReady
	}
	manifest, err := yaml.Marshal(map[string]any{"apiVersion": a.KeySpace.APIVersion, "kind": a.KeySpace.Kind,
		"metadata": a.KeySpace.ObjectMeta, "spec": a.KeySpace.Spec})
	switch {
	case err != nil:
		return err
	case format == "json":
		return cmp.Or(output.JSON(w, a), verdict)
	case format == "sql":
		_, err = io.WriteString(w, schemarules.Script(a.Findings))
		return err
	case format == "keyspace":
		_, err = w.Write(manifest)
		return err
	}
	fmt.Fprintf(w, "%s\nObstacles: %d. docs/cell-schemas.md explains the rules.\n", manifest, len(a.Findings))
	for _, f := range a.Findings {
		fmt.Fprintf(w, "\n%s: %s\n", f.Rule, output.OneLine(f.Message))
		for statement := range strings.Lines(f.SQL) {
			fmt.Fprintln(w, "   ", output.OneLine(statement))
		}
	}
	return verdict
}
