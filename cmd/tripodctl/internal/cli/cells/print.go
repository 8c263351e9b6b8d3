package cells

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// problems lists what makes the command exit with code 2. A condition that only repeats a check or a cell's message is left out.
func problems(k *v1alpha1.KeySpace) []string {
	found := checks(k, v1alpha1.PreflightFailed)
	for _, c := range k.Status.Cells {
		if c.Message != "" {
			found = append(found, "cell "+c.Name+" is not ready: "+c.Message)
		}
	}
	for _, c := range k.Status.Conditions {
		if c.Status == metav1.ConditionFalse && !slices.ContainsFunc(found, func(text string) bool { return strings.Contains(c.Message, text) }) {
			found = append(found, cmp.Or(c.Message, c.Reason))
		}
	}
	if meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionReady) == nil {
		found = append(found, "the hub has not processed the KeySpace yet")
	}
	return found
}

func checks(k *v1alpha1.KeySpace, result v1alpha1.PreflightResult) (messages []string) {
	for _, c := range k.Status.Preflight {
		if c.Result == result {
			messages = append(messages, cmp.Or(c.Message, c.Check+" "+c.Target))
		}
	}
	return messages
}

func share(k *v1alpha1.KeySpace, slots int32) string {
	return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*float64(slots)/float64(k.Spec.Slots)), ".0") + "%"
}

// center has the cells whose primary is in one data center.
type center struct {
	name  string
	slots int32
	cells []string
}

func centersOf(k *v1alpha1.KeySpace) []center {
	byName := map[string]center{}
	for _, c := range k.Status.Cells {
		if sum := byName[c.Center]; c.Center != "" {
			byName[c.Center] = center{name: output.OneLine(c.Center), slots: sum.slots + c.Slots, cells: append(sum.cells, c.Name)}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b center) int { return strings.Compare(a.name, b.name) })
}

func printList(w io.Writer, all []v1alpha1.KeySpace, wide bool) error {
	header := []string{"NAME", "CELLS", "READY", "SURVIVES-CENTER-LOSS", "CENTERS", "MOVE"}
	if wide {
		header = append(header, "KEY", "SLOTS", "EPOCH")
	}
	var rows [][]string
	for i := range all {
		k := &all[i]
		var shares []string
		for _, c := range centersOf(k) {
			shares = append(shares, c.name+" "+share(k, c.slots))
		}
		move := ""
		if m := k.Status.Move; m != nil {
			move = fmt.Sprintf("%s to %s (%s)", m.From, m.To, m.Phase)
		}
		rows = append(rows, []string{k.Namespace + "/" + k.Name, fmt.Sprint(len(k.Spec.Cells)), output.Condition(k.Status.Conditions, v1alpha1.ConditionReady),
			output.Condition(k.Status.Conditions, v1alpha1.ConditionSurvivesCenterLoss), strings.Join(shares, ", "), move,
			string(k.Spec.KeyType), fmt.Sprint(k.Spec.Slots), fmt.Sprint(k.Status.Epoch)}[:len(header)])
	}
	return output.Table(w, header, rows)
}

func printDetails(w io.Writer, k *v1alpha1.KeySpace, wide bool) error {
	fmt.Fprintf(w, "%s/%s: %d slots of %s keys; their assignment to shards is at version %d\n",
		k.Namespace, k.Name, k.Spec.Slots, strings.ToLower(string(k.Spec.KeyType)), k.Status.Epoch)
	printLines(w, "problem", problems(k)...)
	if m := k.Status.Migration; m != nil {
		printLines(w, "migration", strings.TrimSuffix("ReleaseOrder "+m.Order+" is migrating the cells, so no move starts; "+m.Message, "; "))
	}
	printLines(w, "warning", checks(k, v1alpha1.PreflightWarning)...)
	if wide {
		printLines(w, "passed", checks(k, v1alpha1.PreflightPassed)...)
	}
	printLines(w, "ready", output.Condition(k.Status.Conditions, v1alpha1.ConditionReady))
	return cmp.Or(printLosses(w, k.Status.Losses), printFindings(w, k.Status.Findings),
		printCells(w, k), printCenters(w, k), printPinnedKeys(w, k), printMove(w, k.Status.Move), printCleanups(w, k))
}

func printLines(w io.Writer, label string, lines ...string) {
	for _, line := range lines {
		fmt.Fprintf(w, "%-9s %s\n", label, output.OneLine(line))
	}
}

// printSection prints a table after an empty line, unless it has no rows.
func printSection(w io.Writer, rows [][]string, header ...string) error {
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	return output.Table(w, header, output.PlainRows(rows))
}

func printCells(w io.Writer, k *v1alpha1.KeySpace) error {
	var rows [][]string
	owners, ordinary := keyspaces.Map(k), keyspaces.Scheme(k).Ordinary()
	for _, c := range k.Spec.Cells {
		status, owned := statusOf(k, c.Name), owners.OwnedBy(c.Name).Intersect(ordinary)
		ready, weight := "False", ""
		if status.Name != "" && status.Message == "" {
			ready = "True"
		}
		if c.Role == v1alpha1.CellKeyed {
			weight = fmt.Sprint(c.Weight)
		}
		rows = append(rows, []string{c.Name, string(c.Role), ready, status.Primary, status.Center, weight, share(k, owned.Len()), owned.String()})
	}
	return printSection(w, rows, "CELL", "ROLE", "READY", "PRIMARY", "CENTER", "WEIGHT", "SHARE", "SLOTS")
}

func printCenters(w io.Writer, k *v1alpha1.KeySpace) error {
	var rows [][]string
	for _, c := range centersOf(k) {
		rows = append(rows, []string{c.name, share(k, c.slots), strings.Join(c.cells, ",")})
	}
	return printSection(w, rows, "CENTER", "SHARE", "CELLS")
}

func printPinnedKeys(w io.Writer, k *v1alpha1.KeySpace) error {
	var rows [][]string
	owners := keyspaces.Map(k)
	for i, key := range k.Status.PinnedKeys {
		slot := k.Spec.Slots + int32(i)
		owner, _ := owners.Find(slot)
		rows = append(rows, []string{key, fmt.Sprint(slot), owner.Cell})
	}
	return printSection(w, rows, "PINNED-KEY", "SLOT", "CELL")
}

func printMove(w io.Writer, move *v1alpha1.SlotMoveStatus) error {
	if move == nil {
		return nil
	}
	fmt.Fprintf(w, "\nRows are being moved between cells. Follow the move with `tripodctl run %s -w`.\n", move.Run)
	return runs.PrintSlotMoves(w, *move)
}

func printCleanups(w io.Writer, k *v1alpha1.KeySpace) error {
	var rows [][]string
	for _, c := range k.Status.Cleanups {
		rows = append(rows, []string{c.Cell, c.Slots, c.After.UTC().Format(time.RFC3339), output.OneLine(c.Message)})
	}
	return printSection(w, rows, "OLD-ROWS-IN", "SLOTS", "DELETED-AFTER", "PROBLEM")
}

func printLosses(w io.Writer, losses []v1alpha1.CellLoss) error {
	var rows [][]string
	for _, l := range losses {
		since := "unknown"
		if l.Since != nil {
			since = l.Since.UTC().Format(time.RFC3339)
		}
		rows = append(rows, []string{l.Cell, since, l.Until.UTC().Format(time.RFC3339), string(l.FenceProof), strings.Join(l.Runs, ","), l.Slots})
	}
	return printSection(w, rows, "POSSIBLE-LOSS-IN", "SINCE", "UNTIL", "FENCE", "RUNS", "SLOTS")
}

func printFindings(w io.Writer, findings []v1alpha1.SchemaFinding) error {
	var rows [][]string
	for _, f := range findings {
		rows = append(rows, []string{f.Cell, f.Rule, f.Message})
		for statement := range strings.Lines(f.SQL) {
			rows = append(rows, []string{" ", " ", "  " + statement})
		}
	}
	return printSection(w, rows, "FINDING-IN", "RULE", "PROBLEM, AND SQL TO REVIEW")
}
