package order

import (
	"errors"
	"testing"

	"tripod.dev/tripod/failover/driver"
)

func TestAdmit(t *testing.T) {
	seen := Mark{2, 5, 50}
	for name, tc := range map[string]struct {
		call, want Mark
		older      bool
	}{
		"the same decision again":                 {seen, seen, false},
		"a later revision":                        {Mark{2, 5, 51}, Mark{2, 5, 51}, false},
		"no revision forgets none":                {Mark{2, 5, 0}, seen, false},
		"a new incarnation counts revisions anew": {Mark{3, 5, 1}, Mark{3, 5, 1}, false},
		"an earlier revision":                     {Mark{2, 5, 49}, seen, true},
		"an earlier epoch":                        {Mark{2, 4, 99}, seen, true},
		"an earlier epoch of a new incarnation":   {Mark{3, 4, 99}, seen, true},
		"a later epoch of an earlier incarnation": {Mark{1, 6, 99}, seen, true},
	} {
		got, err := seen.Admit(driver.Call{Incarnation: tc.call.Incarnation, Epoch: tc.call.Epoch, Revision: tc.call.Revision})
		if got != tc.want || errors.Is(err, driver.ErrOlder) != tc.older {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
