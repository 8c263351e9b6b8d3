package postgresql

import (
	"context"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/guardclient"
)

// roundsPerLogin is how many maintenance rounds a successful credentials check covers. Each login costs a
// TLS handshake, a SCRAM exchange and a new backend on the primary.
const roundsPerLogin = 6

// logins are the inputs of a credentials check.
type logins struct {
	primary   string
	passwords [2]string
}

// acceptedLogins is the last successful credentials check.
type acceptedLogins struct {
	logins
	roundsLeft int
}

// cover counts a round, and reports whether that round can omit the check.
func (a *acceptedLogins) cover(current logins) bool {
	if a.roundsLeft--; a.logins != current {
		a.roundsLeft = 0
	}
	return a.roundsLeft > 0
}

// credentialsCheck asks whether the primary accepts the passwords of this cluster's Secret.
func (d *Driver) credentialsCheck(ctx context.Context, set driver.Dataset, primary string) driver.Check {
	c := driver.Check{Name: "Credentials"}
	users, current := [2]login{asSender, asMonitor}, logins{primary: primary}
	for i, as := range users {
		passwords, err := d.passwords.Read(ctx, d.secrets, set, as.key)
		if err != nil {
			c.Problem = err.Error()
			return c
		}
		current.passwords[i] = passwords[0]
	}
	var covered bool
	if d.record(set.Key(), func(r *record) { covered = r.logins.cover(current) }); covered {
		return c
	}
	for i, as := range users {
		conn, err := as.open(ctx, primary, guardclient.PeerCA(d.hosts, set, primary), current.passwords[i])
		if wrongPassword(err) {
			c.Problem = "the primary " + catalog.RefusesPassword(set, as.key)
		}
		if err != nil {
			return c
		}
		hangUp(conn)
	}
	d.record(set.Key(), func(r *record) { r.logins = acceptedLogins{current, roundsPerLogin} })
	return c
}
