package session

import (
	"context"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestARepeatedCellCommandRunsAgain(t *testing.T) {
	d := newDesk(func(context.Context, *agentv1.Directive) *agentv1.DirectiveResult {
		return &agentv1.DirectiveResult{Outcome: agentv1.Outcome_OUTCOME_DONE}
	})
	directive := &agentv1.Directive{Id: "poll", Verb: agentv1.Verb_VERB_CELL}
	d.work(t.Context(), directive)
	d.take(directive, func(*agentv1.DirectiveResult) { t.Error("the command was answered from the cache") })
}
