package cell

import (
	"testing"

	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func TestACellOpensOnlyTheSlotsWhoseRowsItHas(t *testing.T) {
	incoming, outgoing := slots.Map{{Cell: "a", MovingTo: "b", Epoch: 3}}, slots.Map{{Cell: "b", MovingTo: "a", Epoch: 3}}
	mine, pin := slots.Range{Cell: "b", Epoch: 9}, slots.Range{First: 1, Last: 1, Cell: "b", Epoch: 8}
	sealed := state{Ranges: incoming, Complete: slots.Set{{}}}
	for name, test := range map[string]struct {
		before state
		maps   []slots.Map
		open   string
	}{
		"a late first map opens the initial slots and their pins": {state{}, []slots.Map{{{Cell: "b", Epoch: 1}, pin}}, "0-1"},
		"an empty database opens no slot that has moved":          {state{}, []slots.Map{{mine, pin}}, ""},
		"a target without a seal stays closed":                    {state{Ranges: incoming}, []slots.Map{{mine}}, ""},
		"a sealed target opens after missed epochs":               {sealed, []slots.Map{incoming, {mine, pin}}, "0-1"},
		"a rollback erases the seal":                              {sealed, []slots.Map{{{Cell: "a", Epoch: 4}}, {mine}}, ""},
		"a later close erases the seal":                           {sealed, []slots.Map{{{Cell: "a", MovingTo: "b", Epoch: 6}}, {mine}}, ""},
		"a source reopens after a rollback":                       {state{Ranges: outgoing, Complete: slots.Set{{}}}, []slots.Map{{mine}}, "0"},
		"a former owner does not reopen its outdated rows":        {state{Ranges: outgoing, Complete: slots.Set{{}}}, []slots.Map{{{Cell: "a", Epoch: 4}}, {mine}}, ""},
	} {
		s := test.before
		for _, ranges := range test.maps {
			s = s.merge(cellcommand.Request{Cell: "b", Epoch: 9, Scheme: slots.Scheme{Slots: 1, Pinned: []string{"5"}}, Ranges: ranges})
		}
		if s.Open.String() != test.open {
			t.Errorf("%s: the open slots are %q, want %q", name, s.Open, test.open)
		}
	}
}
