package commandset

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// The command set grows by levels (proto/raftlog/v1/command.proto). Which one is
// in force is a committed fact: nobody proposes what is above it, and it is raised
// when every member has said that it understands the next one.
const (
	// CommandVersion is the highest level of the command set that this build
	// understands.
	CommandVersion = LevelApprovals
	// FirstLevel is in force until the first raise.
	FirstLevel = 1
	// levelIncarnation brought RaiseLevel, and the incarnation in commands;
	// LevelAlarm, together with it, the alarm.
	levelIncarnation = 2
	LevelAlarm       = levelIncarnation
	// LevelPledges brought no command. While it is in force no member takes the end
	// of a lease alone for a proof that a primary has stopped: an older program does.
	LevelPledges = 3
	// LevelChain brought no command. The running hash of what is applied (chain) begins at
	// the entry that raises it.
	LevelChain = 4
	// LevelQuorum brought no command. While it is in force every member keeps status.quorum of a
	// Dataset, and compares that quorum's standbys before a promotion.
	LevelQuorum = 5
	// LevelReleases brought no command. While it is in force every member renders a staged Placement from
	// its revisions. An older member would deliver unreleased edits.
	LevelReleases = 6
	// LevelReleaseOrders brought no command. While it is in force every member supports ReleaseOrders, FreezeWindows and
	// spec.release.pods of a Placement. An older member would drop canaries and ignore freezes.
	LevelReleaseOrders = 7
	// LevelApprovals brought no command. While it is in force every member enforces the approvals that a namespace
	// requires. An older member would deploy unapproved changes.
	LevelApprovals = 8
	// LevelArchiving is the same level. While it is in force every member knows spec.continuous of a BackupPolicy. An older
	// member would send such a policy to Velero.
	LevelArchiving = LevelApprovals
	// LevelRetainedRevisions is the same level. While it is in force every member knows status.release.retained of a
	// Placement. An older leader would never delete the objects that it lists.
	LevelRetainedRevisions = LevelApprovals
)

// ErrTooOld is matched by the error of a member whose program does not understand
// what the hub writes.
var ErrTooOld = errors.New("this tripod-hub is too old for the hub. Install the version that the other hub members run")

// TooOldError says which member, what it understands, and what it met.
type TooOldError struct {
	Member      string
	Understands uint32
	Level       uint32
	// Met is what is of that level.
	Met string
	// Members is what the members ran when the level was raised; may be empty.
	Members []*raftlogv1.Announcement
}

func (e *TooOldError) Error() string {
	ran := ""
	if versions := versionsOf(e.Members, e.Level); len(versions) > 0 {
		ran = fmt.Sprintf(" (supported by %s)", strings.Join(versions, " and "))
	}
	return fmt.Sprintf("hub member %q is too old. It supports feature level %d, but %s requires level %d%s. Keep the data directory, "+
		"and install the tripod-hub that the other members run (see tripodctl hub members)",
		e.Member, e.Understands, e.Met, e.Level, ran)
}

// Is implements errors.Is for ErrTooOld.
func (e *TooOldError) Is(target error) bool { return target == ErrTooOld }

// versionsOf are the programs that were said to understand level.
func versionsOf(members []*raftlogv1.Announcement, level uint32) []string {
	var out []string
	for _, m := range members {
		if m.GetLevel() >= level && m.GetVersion() != "" && !slices.Contains(out, m.GetVersion()) {
			out = append(out, m.GetVersion())
		}
	}
	slices.Sort(out)
	return out
}

func AboveLevel(wanted, level uint32) error {
	return fmt.Errorf("this operation requires feature level %d, but the hub is at level %d. "+
		"First upgrade every member of the hub (`tripodctl hub members` shows their versions)", wanted, level)
}
