package store

import (
	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/datadir"
	"tripod.dev/tripod/hub/store/election"
	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/peering"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storeerr"
)

// Types of the parts that callers of a Store need.
type (
	Config         = settings.Config
	Member         = settings.Member
	Timing         = settings.Timing
	RenewalApplied = settings.RenewalApplied
	Op             = commandset.Op
	Result         = fsm.Result
	State          = fsm.State
	Leadership     = election.Leadership
	Founding       = datadir.Founding
)

// Constants of the parts that callers of a Store need.
const (
	EtcdVersion            = settings.EtcdVersion
	CommandVersion         = commandset.CommandVersion
	LevelPledges           = commandset.LevelPledges
	LevelChain             = commandset.LevelChain
	LevelQuorum            = commandset.LevelQuorum
	LevelReleases          = commandset.LevelReleases
	LevelReleaseOrders     = commandset.LevelReleaseOrders
	LevelApprovals         = commandset.LevelApprovals
	LevelArchiving         = commandset.LevelArchiving
	LevelRetainedRevisions = commandset.LevelRetainedRevisions
	MembersOrganization    = peering.MembersOrganization
)

// Errors of a Store; their owners say what each means.
var (
	ErrNotLeader      = storeerr.ErrNotLeader
	ErrNoLeader       = storeerr.ErrNoLeader
	ErrOutcomeUnknown = storeerr.ErrOutcomeUnknown
	ErrTimeout        = storeerr.ErrTimeout
	ErrTooLarge       = storeerr.ErrTooLarge
	ErrStopped        = storeerr.ErrStopped
	ErrHalted         = storeerr.ErrHalted
	ErrLeftBehind     = storeerr.ErrLeftBehind
	ErrNoSpace        = storeerr.ErrNoSpace
	ErrBusy           = storeerr.ErrBusy
	ErrStartAgain     = storeerr.ErrStartAgain
	ErrTooOld         = commandset.ErrTooOld
)
