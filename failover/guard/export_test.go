package guard

import (
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Answer gives a guard with a stopped standby one command, through the door by which an agent's comes.
func Answer(t *testing.T, dialect Dialect, cmd *agentv1.GuardCommand) *agentv1.GuardResult {
	g := worker{newGuard(t, &database{saved: []Memory{{Formed: true, Standby: true}}})}
	g.parts.Dialect = dialect
	g.command(cmd, nil)
	return g.do(t.Context(), (<-g.work).command)
}
