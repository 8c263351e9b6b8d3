package guard

import (
	"cmp"
	"errors"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// errChanged is not a refusal, because the next attempt begins with the replica's new state.
var errChanged = errors.New("the replica was not changed, because another agent changed it or tripod-guard restarted in the meantime. Tripod tries again")

// nextChange checks the command's precondition, and returns the value of GuardStatus.last_change from the command on.
func nextChange(last string, mode agentv1.DatabaseMode, cmd *agentv1.GuardCommand) (string, error) {
	if expected := cmd.GetIfLastChange(); expected != "" && expected != last {
		return last, errChanged
	}
	switch cmd.GetWork().(type) {
	case *agentv1.GuardCommand_StartPrimary, *agentv1.GuardCommand_StartReplica,
		*agentv1.GuardCommand_Rewind, *agentv1.GuardCommand_Copy, *agentv1.GuardCommand_InstallRestore:
		if mode == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
			return cmp.Or(cmd.GetId(), last), nil // the guard's own restart of a crashed database has no ID
		}
	}
	return last, nil
}
