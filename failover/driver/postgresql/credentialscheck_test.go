package postgresql

import "testing"

func TestAcceptedLoginsCoverOnlyAFewUnchangedRounds(t *testing.T) {
	first := logins{"north-1:5432", [2]string{"a", "b"}}
	accepted := acceptedLogins{first, roundsPerLogin}
	for round := 1; round <= 2*roundsPerLogin; round++ {
		if got, want := accepted.cover(first), round < roundsPerLogin; got != want {
			t.Errorf("round %d is covered: %t, want %t", round, got, want)
		}
	}
	for _, changed := range []logins{{"north-2:5432", first.passwords}, {first.primary, [2]string{"a", "c"}}} {
		accepted := acceptedLogins{first, roundsPerLogin}
		if accepted.cover(changed) || accepted.cover(first) {
			t.Errorf("a round is covered after the change to %v", changed)
		}
	}
}
