package effector

import (
	"fmt"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A Dataset that is deleted and created again has the same name and a new UID, and its epochs begin at 1.
// An older hub sends no UID.

// assign records the UID in the newest grant, and forgets what this process knew of a deleted Dataset.
func (s *replica) assign(uid string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if uid == "" || uid == s.uid {
		return
	}
	if s.uid != "" {
		s.epoch, s.revision, s.followed = 0, 0, 0
		s.latest, s.reported, s.fault = nil, nil, nil
		s.retry, s.backoff, s.certified = time.Time{}, 0, time.Time{}
	}
	s.uid = uid
}

// admitRole is admit, and also rejects a role of another Dataset than that of the newest grant. The hub repeats a
// command that was faster than its grant.
func (s *replica) admitRole(role *agentv1.RoleGrant, incarnation uint64, revision int64) error {
	s.mu.Lock()
	assigned := s.uid
	s.mu.Unlock()
	if uid := role.GetUid(); uid != "" && assigned != "" && uid != assigned {
		return fmt.Errorf("dataset %s: the command is for the Dataset with UID %s, but the hub has assigned the one with UID %s to this cluster",
			s.key, uid, assigned)
	}
	return s.admit(incarnation, role.GetEpoch(), revision)
}
