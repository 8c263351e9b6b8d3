package effector

import (
	"context"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// The agent's replicas cannot elect an active one while the API server is down. The hub then appoints a caretaker,
// which observes the guarded databases and executes commands for them (docs/decisions/0059). Other drivers need the
// API server, and so do pods, certificates and drills.

// Caretaker is true while this agent replica is not the active one, and a valid grant appoints it.
func (e *Effector) Caretaker() bool { return e.grants.appointed(time.Now()) && !e.cfg.Active() }

func (s *grants) appointed(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest.GetCaretaker() && now.Before(s.deadline)
}

// manages is true if this agent replica is responsible for the database of role.
func (e *Effector) manages(role *agentv1.RoleGrant) bool {
	return e.cfg.Active() || e.guarded(role) && e.Caretaker()
}

func (e *Effector) guarded(role *agentv1.RoleGrant) bool {
	return e.cfg.Catalog.Find(role.GetDriver()).Guard != nil
}

// executes is true if this agent replica is responsible for a directive.
func (e *Effector) executes(d *agentv1.Directive) bool {
	switch d.GetVerb() {
	case agentv1.Verb_VERB_DRILL_START, agentv1.Verb_VERB_DRILL_STOP, agentv1.Verb_VERB_RESTART:
		return e.cfg.Active()
	}
	return e.manages(d.GetRole())
}

// preloadCredentials keeps a database's passwords in the memory of a passive agent replica, which may become the caretaker.
func (e maintainer) preloadCredentials(ctx context.Context, s *replica, role *agentv1.RoleGrant) {
	if !e.due(&s.maintenance.nextPreload) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maintainTimeout)
	defer cancel()
	_, _ = e.cfg.Secrets.Secret(ctx, s.key.namespace, credentialsSecret(role)) // the active replica reports errors
}
