package agentv1

// ManagesDatabases is true if the heartbeat's sender observes database replicas, and executes commands for them.
func (x *Heartbeat) ManagesDatabases() bool { return x.GetActive() || x.GetCaretaker() }
