package cells

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// Reasons of the condition SchemaValid.
const (
	reasonRulesMet      = "SchemaRulesMet"
	reasonRulesViolated = "SchemaRulesViolated"
	reasonNotExamined   = "SchemaNotExamined"
)

// The limits of status.findings.
const maxFindings, maxMessageRunes, maxSQLBytes = 100, 1024, 2048

// reportFindings keeps the committed findings until every cell that is ready has responded. Ready reports the other cells.
func (x *reconciler) reportFindings() {
	var audits []call
	for _, c := range x.cells {
		switch {
		case c.audit.cell == nil || c.status.Message != "":
		case c.audit.Outcome == cellcommand.Refused:
			x.setCondition(metav1.Condition{Type: v1alpha1.ConditionSchemaValid, Status: metav1.ConditionUnknown, Reason: reasonNotExamined,
				Message: fmt.Sprintf("the schema of cell %s cannot be examined: %s", c.name, c.audit.problem())})
			return
		case !c.audit.done():
			return
		case c.name == x.layout.ReferenceCell:
			audits = slices.Insert(audits, 0, c.audit)
		default:
			audits = append(audits, c.audit)
		}
	}
	if len(audits) == 0 {
		return
	}
	findings := x.collectFindings(audits)
	condition := metav1.Condition{Type: v1alpha1.ConditionSchemaValid, Status: metav1.ConditionTrue, Reason: reasonRulesMet,
		Message: "the cells have the same schema, it meets the rules for moving rows, and no misplaced row was found"}
	if x.next.Status.Findings = findings; len(findings) > 0 {
		condition.Status, condition.Reason = metav1.ConditionFalse, reasonRulesViolated
		condition.Message = fmt.Sprintf("in cell %s, %s (rule %s). See all findings with tripodctl cells %s",
			findings[0].Cell, findings[0].Message, findings[0].Rule, snapshot.Key(x.committed))
	}
	x.setCondition(condition)
}

// collectFindings lists a violation that several cells share once. It compares each schema with the first.
func (x *reconciler) collectFindings(audits []call) (findings []v1alpha1.SchemaFinding) {
	seen := map[string]bool{}
	add := func(cell string, found ...cellcommand.Finding) {
		for _, f := range found {
			key := f.Message
			if f.Rule == cellcommand.RuleMisplacedRows || f.Rule == cellcommand.RuleReferenceCopy {
				key += cell
			}
			if len(f.SQL) > maxSQLBytes {
				f.SQL = ""
			}
			if !seen[key] && len(findings) < maxFindings {
				seen[key] = true
				findings = append(findings, v1alpha1.SchemaFinding{Cell: cell, Rule: string(f.Rule), Message: fmt.Sprintf("%.*s", maxMessageRunes, f.Message), SQL: f.SQL})
			}
		}
	}
	for _, cleanup := range x.next.Status.Cleanups {
		if rule := cellcommand.RuleMisplacedRows; strings.Contains(cleanup.Message, string(rule)) {
			add(cleanup.Cell, cellcommand.Finding{Rule: rule, Message: strings.ReplaceAll(cleanup.Message, rule.Suffix(), "")})
		}
	}
	for _, audit := range audits {
		add(audit.cell.name, audit.Findings...)
	}
	for _, audit := range audits[1:] {
		if x.committed.Status.Migration == nil {
			add(audit.cell.name, drift(audits[0], audit)...)
		}
	}
	return findings
}
