package guard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Memory is what a guard keeps on the volume, beside the data it is about. It
// is durable before an effect that depends on it.
type Memory struct {
	// Driver is that of the copy; ReleasedDriver if empty.
	Driver string `json:"driver,omitempty"`
	// Incarnation and Epoch are the highest seen; older ones are refused.
	Incarnation uint64 `json:"incarnation"`
	Epoch       int64  `json:"epoch"`
	// Revision is the highest of a command carried out at Incarnation and Epoch.
	Revision int64 `json:"revision,omitempty"`
	// Closed is the revision of the CloseDatabase carried out at Epoch, or 0.
	Closed int64 `json:"closed,omitempty"`
	// Held is the last epoch at which this copy was the primary.
	Held int64 `json:"held,omitempty"`
	// Formed is true when the volume holds a whole copy.
	Formed bool `json:"formed,omitempty"`
	// CopyID identifies the last clone of the primary that was made on this volume, or is empty.
	CopyID string `json:"copyID,omitempty"`
	// Torn is true from before a rewind until after it.
	Torn   bool `json:"torn,omitempty"`
	Fenced bool `json:"fenced,omitempty"`
	// Standby is true when the copy was last run as a replica.
	Standby bool   `json:"standby,omitempty"`
	Follows string `json:"follows,omitempty"`
	// WaitsFor are the standbys that have surely held every write that was
	// acknowledged at Held. It begins with those that the promotion was told to
	// wait for, grows after they have caught up and shrinks before the database
	// stops waiting.
	WaitsFor []string `json:"waitsFor,omitempty"`
	// Incoming is the unconfirmed standby that replaces WaitsFor. A primary that restarts
	// meanwhile waits for it, so that it never commits alone.
	Incoming []string `json:"incoming,omitempty"`
	// Alternates may have acknowledged a write in the place of WaitsFor, which is then no longer sure
	// to hold it. WaitsFor still names whose pledge the primary needs.
	Alternates []string `json:"alternates,omitempty"`
	// Known is the sync set of the primary this copy followed, as last heard.
	Known Known `json:"known,omitzero"`
	// Lineage is the driver's word about the history of the source that this copy was last made
	// to follow, rewound to or copied from. The guard does not read it. Its key is the released one.
	Lineage json.RawMessage `json:"origins,omitempty"`
	// Origins is the Lineage of a PostgreSQL replica. It is set when the state is read, and stored if Lineage is empty.
	//
	// Deprecated: use Lineage.
	Origins map[int64]string `json:"-"`
	// Commits is what is known of the answers that this copy gave as the primary
	// of the epoch in it.
	Commits Commits `json:"commits,omitzero"`
}

// Commits says whether commits can have been answered, or read, before their
// standbys had them.
type Commits struct {
	// Epoch is 0 when a guard that did not watch commits began the epoch.
	Epoch int64 `json:"epoch"`
	// Enforced is true when no wait could end early at any moment of Epoch. It is
	// cleared before a database that is not enforced accepts its first write.
	Enforced bool `json:"enforced,omitempty"`
	// Cancelled counts waits that ended early, a lower bound; Last is when the
	// latest did.
	Cancelled int64     `json:"cancelled,omitempty"`
	Last      time.Time `json:"last,omitzero"`
}

// Known is a committed sync set as a replica heard it.
type Known struct {
	Epoch      int64              `json:"epoch,omitempty"`
	Primary    string             `json:"primary,omitempty"`
	SyncSet    []string           `json:"syncSet,omitempty"`
	Protection agentv1.Protection `json:"protection,omitempty"`
	Version    int64              `json:"version,omitempty"`
}

func knownFrom(role *agentv1.RoleGrant) Known {
	return Known{Epoch: role.GetEpoch(), Primary: role.GetPrimary(), SyncSet: role.GetSyncSet(), Protection: role.GetProtection(),
		Version: role.GetSyncSetVersion()}
}

// MayRun refuses the copy of another driver, whose files this one would take for damaged.
func (m *Memory) MayRun(driver string) error {
	if theirs := cmp.Or(m.Driver, ReleasedDriver); m.Formed && theirs != driver {
		return fmt.Errorf("the volume contains a %s database, but tripod-guard was started for %s. Specify --driver=%s, or use another volume",
			theirs, driver, theirs)
	}
	return nil
}

// holds remembers that this copy is about to be the primary of epoch. The
// standbys of an earlier epoch are forgotten: none is sure until it has caught
// up. enforced is whether the database that is about to accept writes holds every
// commit back until its standbys have it.
func (m *Memory) holds(epoch int64, enforced bool) {
	if m.Held != epoch {
		m.WaitsFor, m.Incoming, m.Alternates = nil, nil, nil
		m.Commits = Commits{Epoch: epoch, Enforced: true}
	}
	m.Commits.Enforced = m.Commits.Enforced && enforced
	m.Held = epoch
}

// becamePrimary remembers that this copy is the primary of epoch.
func (m *Memory) becamePrimary(epoch int64, enforced bool) {
	m.holds(epoch, enforced)
	m.Formed, m.Standby, m.Fenced, m.Closed = true, false, false, 0
	m.Follows = ""
	m.Known = Known{}
}

// becameReplica remembers that this copy follows address.
func (m *Memory) becameReplica(address string, lineage []byte, role *agentv1.RoleGrant) {
	m.Standby, m.Fenced, m.Closed = true, false, 0
	m.Follows = address
	if len(lineage) > 0 {
		m.Lineage = lineage
	}
	if role.GetRole() == agentv1.Role_ROLE_REPLICA && role.GetPrimaryAddress() == address && len(role.GetSyncSet()) > 0 {
		m.Known = knownFrom(role)
	}
}

// copied remembers that the volume holds a whole base copy, a replica's.
func (m *Memory) copied(source *agentv1.SourceFacts) {
	m.Lineage = source.GetLineage()
	m.Formed, m.Torn, m.Standby = true, false, true
	m.forgetRoles()
}

// installed remembers that the volume holds a restored database, which shares no history with any other replica.
func (m *Memory) installed(id string) {
	m.CopyID, m.Lineage, m.Follows = id, nil, ""
	m.Formed, m.Torn, m.Standby = true, false, false
	m.forgetRoles()
}

// rewound remembers that the copy is a replica's again. What it waited for as
// primary went with the log after the fork.
func (m *Memory) rewound(source *agentv1.SourceFacts) {
	m.Lineage = source.GetLineage()
	m.Torn, m.Standby = false, true
	m.forgetRoles()
}

// forgetRoles drops what the copy knew as a primary and as a replica, because its log was replaced.
func (m *Memory) forgetRoles() {
	m.Held, m.WaitsFor, m.Incoming, m.Alternates, m.Closed, m.Commits = 0, nil, nil, nil, 0, Commits{}
	m.Known = Known{}
}
