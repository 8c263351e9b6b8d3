package session

// ReadViewAgain has the agent that streams a cluster's view begin with new snapshots. It does
// not block.
func (s *Server) ReadViewAgain(cluster string) {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	for _, session := range s.registry.sessions[cluster] {
		if session.streaming {
			session.out.putSubscription(true)
		}
	}
}

// Resubscribe was renamed.
//
// Deprecated: use ReadViewAgain.
func (s *Server) Resubscribe(cluster string) { s.ReadViewAgain(cluster) }
