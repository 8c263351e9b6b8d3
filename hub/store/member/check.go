package member

import (
	"fmt"
	"slices"
	"strings"
)

// The checks below refuse what an operator asks for when it would cost the hub
// its majority or touch two centers at once. They are pure; every refusal says
// what to do instead.

// CheckAdd says whether a new member may join as a non-voter (ErrRefused).
func CheckAdd(peers []Peer, name, center, replaces string) error {
	return refused(checkAdd(peers, name, center, replaces))
}

// CheckPromote says whether a member may have its vote now (ErrRefused).
func CheckPromote(peers []Peer, name string, policy Policy) error {
	return refused(checkPromote(peers, name, policy))
}

// CheckRemove says whether a member may leave (ErrRefused). force accepts the
// loss of the tolerance for a center, never the loss of the majority.
func CheckRemove(peers []Peer, name string, force bool) error {
	return refused(checkRemove(peers, name, force))
}

func refused(err error) error {
	if err == nil {
		return nil
	}
	return refusedError{err}
}

func checkAdd(peers []Peer, name, center, replaces string) error {
	if find(peers, name) != nil {
		return fmt.Errorf("member %q is in the hub already. Give the new member another name, or first run `tripodctl hub remove %s`", name, name)
	}
	for _, p := range peers {
		if p.Replaces == name {
			return fmt.Errorf("hub member %q is currently replacing member %q, so that name cannot be reused yet. "+
				"Wait until `tripodctl hub status` shows that the replacement has finished",
				p.Name, name)
		}
		if !p.Voter && replaces != "" && p.Replaces == replaces {
			return fmt.Errorf("hub member %q is already replacing %q. Wait for it to finish, or remove it (tripodctl hub remove %s)",
				p.Name, replaces, p.Name)
		}
	}
	if replaces == "" {
		return nil
	}
	old := find(peers, replaces)
	if old == nil {
		return fmt.Errorf("member %q is not in the hub, so %q cannot replace it. The members are %s", replaces, name, list(peers))
	}
	if other := silentElsewhere(peers, old.Center, replaces); other != nil {
		return twoCenters(replaces, old.Center, *other)
	}
	after := append(without(votersOf(peers), replaces), Peer{Name: name, Center: center, Voter: true, Alive: true})
	if old.Voter && SurvivesCenter(votersOf(peers)) && !SurvivesCenter(after) {
		return fmt.Errorf("if hub member %q in data center %s replaced %q, the loss of data center %s would break the hub's quorum. "+
			"Put the new member into data center %s",
			name, center, replaces, strings.Join(fatalCenters(after), " or "), old.Center)
	}
	return nil
}

func checkPromote(peers []Peer, name string, policy Policy) error {
	p := find(peers, name)
	switch {
	case p == nil:
		return fmt.Errorf("member %q is not in the hub: the members are %s", name, list(peers))
	case p.Voter:
		return fmt.Errorf("hub member %q is already a voter and needs no promotion", name)
	case p.Unable != "":
		return fmt.Errorf("hub member %q is not ready: %s", name, p.Unable)
	case !p.Alive:
		return fmt.Errorf("hub member %q does not answer. Start the member, and check `tripodctl hub status`", name)
	case p.Behind > policy.WithDefaults().MaxBehind:
		return fmt.Errorf("hub member %q is %d entries behind the leader. Wait until `tripodctl hub status` shows that it has caught up", name, p.Behind)
	}
	voters := votersOf(peers)
	promoted := *p
	promoted.Voter = true
	after := append(slices.Clone(voters), promoted)
	if !Quorate(after) {
		return fmt.Errorf("if hub member %q became a voter, the hub would lose quorum, because no majority of its %d voters would be reachable. "+
			"Bring the unreachable members back first",
			name, len(after))
	}
	if SurvivesCenter(voters) && !SurvivesCenter(after) {
		return fmt.Errorf("if hub member %q became a voter, the loss of data center %s would break quorum. "+
			"Let it replace a member in its own data center (tripodctl hub replace), or first add members in other data centers",
			name, strings.Join(fatalCenters(after), " or "))
	}
	return nil
}

func checkRemove(peers []Peer, name string, force bool) error {
	p := find(peers, name)
	if p == nil {
		return fmt.Errorf("member %q is not in the hub: the members are %s", name, list(peers))
	}
	if !p.Voter {
		return nil
	}
	voters := votersOf(peers)
	after := without(voters, name)
	switch {
	case len(after) == 0:
		return fmt.Errorf("hub member %q is the last voter. To shut the hub down, take a backup and stop tripod-hub", name)
	case !Quorate(after):
		return fmt.Errorf("removing member %q would break quorum. Only %d of the %d remaining voters would be reachable, and %d are required. "+
			"First bring %s back, or add a member and wait until it becomes a voter",
			name, alive(after, ""), len(after), quorum(len(after)), silentOnes(after))
	}
	if force {
		return nil
	}
	if other := silentElsewhere(peers, p.Center, name); other != nil {
		return twoCenters(name, p.Center, *other)
	}
	if SurvivesCenter(voters) && !SurvivesCenter(after) {
		return fmt.Errorf(
			"if hub member %q were removed, the loss of data center %s would break quorum. "+
				"Either replace it instead (tripodctl hub replace %s NEW --address ADDRESS), or accept the risk with --force",
			name, strings.Join(fatalCenters(after), " or "), name)
	}
	return nil
}

func twoCenters(name, center string, other Peer) error {
	return fmt.Errorf(
		"hub member %q in data center %s is unreachable, so it is not safe to also change member %q in data center %s. First bring %q back, or remove it",
		other.Name, other.Center, name, center, other.Name)
}

// silentElsewhere is a voter of another center that does not answer.
func silentElsewhere(peers []Peer, center, except string) *Peer {
	for _, p := range peers {
		if p.Voter && !p.Alive && p.Center != center && p.Name != except {
			return &p
		}
	}
	return nil
}

func find(peers []Peer, name string) *Peer {
	for _, p := range peers {
		if p.Name == name {
			return &p
		}
	}
	return nil
}

func votersOf(peers []Peer) []Peer {
	var out []Peer
	for _, p := range peers {
		if p.Voter {
			out = append(out, p)
		}
	}
	return out
}

func list(peers []Peer) string {
	var names []string
	for _, p := range peers {
		names = append(names, p.Name)
	}
	return strings.Join(names, ", ")
}

func silentOnes(voters []Peer) string {
	var names []string
	for _, v := range voters {
		if !v.Alive {
			names = append(names, v.Name)
		}
	}
	return strings.Join(names, ", ")
}
