package traffic

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// role is what one client of a run is like.
type role struct {
	name   string
	habit  habit
	pooled bool
	random *rand.Rand
}

// cast gives each client of a run its role. Two are patient, so that an outage is
// measured by clients that do nothing but wait; then comes each other habit once, and then
// what chance brings. One in three goes through the pooler, where there is one.
func cast(c Config) []role {
	seed, clients, pooler := c.Seed, c.Clients, c.PoolerPort != ""
	random := rand.New(rand.NewPCG(seed, 0))
	order := random.Perm(len(habits))
	first := random.IntN(3)
	roles := make([]role, clients)
	for n := range roles {
		r := role{name: "patient", habit: patient{}, random: rand.New(rand.NewPCG(seed, uint64(n+1)))}
		if other := n - 2; other >= 0 {
			i := random.IntN(len(habits))
			if other < len(order) {
				i = order[other]
			}
			if habits[i].name != "cancelling" || !c.NoCancel {
				r.name, r.habit = habits[i].name, habits[i].of(r.random)
			}
		}
		if r.pooled = pooler && n%3 == first; r.pooled {
			r.name += "-pooled"
		}
		roles[n] = r
	}
	return roles
}

// Clients tells which clients a run has, and the seed that chose them.
func (l *Ledger) Clients() string {
	var names []string
	for _, r := range l.roles {
		names = append(names, r.name)
	}
	return fmt.Sprintf("%d clients (seed %d): %s", len(names), l.config.Seed, strings.Join(names, ", "))
}
