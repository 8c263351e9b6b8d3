package releases

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/cli-runtime/pkg/printers"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

func printOrder(w io.Writer, format string, order *v1alpha1.ReleaseOrder) error {
	if format == "json" {
		order.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("ReleaseOrder"))
		return output.JSON(w, order)
	}
	err := printSummary(w, order)
	for _, table := range []func(*v1alpha1.ReleaseOrderStatus) ([]string, [][]string){stageTable, hostTable, otherStepsTable, checkTable} {
		if header, rows := table(&order.Status); len(rows) > 0 {
			fmt.Fprintln(w)
			err = cmp.Or(err, output.Table(w, header, output.PlainRows(rows)))
		}
	}
	if commands := nextCommands(order); len(commands) > 0 {
		fmt.Fprintf(w, "\nNext:\n  %s\n", strings.Join(commands, "\n  "))
	}
	return err
}

// printSummary prints what an approver needs to know.
func printSummary(w io.Writer, order *v1alpha1.ReleaseOrder) error {
	s, table := &order.Status, printers.GetNewTabWriter(w)
	field := func(name, value string) {
		if value != "" {
			fmt.Fprintf(table, "%s:\t%s\n", name, output.OneLine(value))
		}
	}
	field("Order", nameOf(order))
	field("State", stateText(string(s.Phase), s.Reason, s.Message))
	field("Requester", order.Spec.Requester)
	field("Impersonator", order.Spec.Impersonator)
	field("Reason", order.Spec.Reason)
	field("Override", string(order.Spec.Override))
	for _, app := range order.Spec.Applications {
		field("Application", fmt.Sprintf("%s, revision %d of placement %s", app.Name, app.Revision, releaseorder.PlacementOf(order, app)))
		for _, m := range app.Migrations {
			field("  Migration", fmt.Sprintf("%s, image %s (%s)", m.Name, m.Job.Image, m.Compatibility))
		}
	}
	field("Digest", s.Digest)
	field("No rollback since", s.PointOfNoReturn)
	if step, policy := releaseorder.PendingApproval(order); step != nil {
		approvers := "any approver"
		if len(policy.Groups) > 0 {
			approvers = "approvers in " + strings.Join(policy.Groups, " or ")
		}
		field("Approvals", fmt.Sprintf("stage %s has %d of %d, and waits for %s except %s",
			step.Stage, len(step.Approvers), policy.Required, approvers, order.Spec.Requester))
	}
	return table.Flush()
}

func stateText(phase, reason, message string) string {
	text := cmp.Or(phase, string(v1alpha1.ReleasePending))
	if reason != "" {
		text += " (" + reason + ")"
	}
	if message != "" {
		text += " - " + output.OneLine(message)
	}
	return text
}

// stageTable has a row for each application and cluster, and a column for each stage that updates pods.
func stageTable(s *v1alpha1.ReleaseOrderStatus) (header []string, rows [][]string) {
	var stages []string
	updates := map[[3]string]v1alpha1.ReleaseStep{} // It holds the last group that has started, or else the first group.
	for _, step := range s.Steps {
		if step.Type != v1alpha1.ReleaseStepUpdate {
			continue
		}
		stages = append(stages, step.Stage)
		for _, cluster := range step.Clusters {
			if key := [3]string{step.Stage, step.Application, cluster}; updates[key].Name == "" || step.StartedAt != nil {
				updates[key] = step
			}
		}
	}
	stages = slices.Compact(stages)
	for _, app := range s.Applications {
		for _, c := range app.Clusters {
			row := []string{app.Name, c.Cluster}
			for _, stage := range stages {
				row = append(row, updateText(updates[[3]string{stage, app.Name, c.Cluster}]))
			}
			rows = append(rows, append(row, assignmentText(c.ClusterRevision), fmt.Sprintf("%d/%d", c.UpdatedPods, c.Replicas),
				stateText(string(c.State), "", c.Message)))
		}
	}
	return slices.Concat([]string{"APPLICATION", "CLUSTER"}, stages, []string{"REVISION", "UPDATED", "STATE"}), rows
}

// hostTable has a row for each host that a pod represents.
func hostTable(s *v1alpha1.ReleaseOrderStatus) (header []string, rows [][]string) {
	for _, app := range s.Applications {
		for _, c := range app.Clusters {
			hosts := cmp.Or(c.Hosts, &v1alpha1.ReleaseHosts{})
			for _, host := range hosts.Names {
				rows = append(rows, []string{host, app.Name, c.Cluster, fmt.Sprint(slices.Contains(hosts.Updated, host))})
			}
		}
	}
	return []string{"HOST", "APPLICATION", "CLUSTER", "UPDATED"}, rows
}

func updateText(step v1alpha1.ReleaseStep) string {
	if step.StartedAt != nil && step.GroupPercent%100 != 0 {
		return fmt.Sprintf("%s (%d%%)", step.Phase, step.GroupPercent)
	}
	return string(step.Phase)
}

// assignmentText describes the revisions that a cluster is assigned.
func assignmentText(c v1alpha1.ClusterRevision) string {
	switch {
	case c.Candidate == nil:
		return fmt.Sprint(c.Revision)
	case c.Candidate.Canary == nil:
		return fmt.Sprintf("%d, and %d in %d%% of pods", c.Revision, c.Candidate.Revision, c.Candidate.GroupPercent)
	}
	text, canary := fmt.Sprintf("%d, canary %d", c.Revision, c.Candidate.Revision), c.Candidate.Canary
	if canary.TrafficPercent != nil {
		text += fmt.Sprintf(" (%d%% of requests)", *canary.TrafficPercent)
	}
	if canary.Header != nil {
		text += fmt.Sprintf(" (%s: %s)", canary.Header.Name, canary.Header.Value)
	}
	return text
}

// otherStepsTable lists what stageTable omits: approvals, migrations, pauses, and the messages of updates.
func otherStepsTable(s *v1alpha1.ReleaseOrderStatus) (header []string, rows [][]string) {
	for _, step := range s.Steps {
		if step.Type != v1alpha1.ReleaseStepUpdate || step.Message != "" {
			rows = append(rows, []string{step.Name, string(step.Type), string(step.Phase), strings.Join(step.Approvers, ","), step.Message})
		}
	}
	return []string{"STEP", "TYPE", "PHASE", "APPROVERS", "MESSAGE"}, rows
}

func checkTable(s *v1alpha1.ReleaseOrderStatus) (header []string, rows [][]string) {
	for _, check := range s.Checks {
		m := cmp.Or(check.Last, &v1alpha1.Measurement{})
		result := string(m.Result)
		if check.WaivedBy != "" {
			result += " (waived by " + check.WaivedBy + ")"
		}
		rows = append(rows, []string{check.Name, check.Application, check.Cluster, result, m.Value, m.StableValue, output.Age(m.At.Time), m.Message})
	}
	return []string{"CHECK", "APPLICATION", "CLUSTER", "RESULT", "VALUE", "STABLE", "AGE", "MESSAGE"}, rows
}
