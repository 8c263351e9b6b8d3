package hubprocess

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// StartPeers extends a hub from Alone to three centers, because one center cannot declare a cluster lost.
// It returns all three members. The caller starts m afterwards, and the other two run until the test ends.
func (m *Member) StartPeers(tb testing.TB) []*Member {
	tb.Helper()
	return m.startPeers(tb, "r", "r")
}

// StartNorthernPeers is StartPeers for two regions. It puts m in the south, and the majority in the north.
func (m *Member) StartNorthernPeers(tb testing.TB) []*Member {
	tb.Helper()
	return m.startPeers(tb, "south", "north")
}

func (m *Member) startPeers(tb testing.TB, ownRegion, peerRegion string) []*Member {
	tb.Helper()
	text, err := os.ReadFile(m.Config)
	names, entries, members := []string{"hub-b", "hub-c"}, "", []*Member{m}
	for i, name := range names {
		peer := &Member{Address: Loopback(3 + i), Config: m.Config + "." + name, Data: m.Data + "." + name, Log: m.Log + "." + name, Program: m.Program}
		entries += fmt.Sprintf("- {name: %s, center: %[1]s, region: %s, address: %s}\n", name, peerRegion, peer.Address)
		members = append(members, peer)
	}
	config := strings.NewReplacer(m.Address+"}\n", m.Address+"}\n"+entries, "region: r,", "region: "+ownRegion+",").Replace(string(text))
	err = errors.Join(err, os.WriteFile(m.Config, []byte(config), 0o600))
	for i, peer := range members[1:] {
		own := strings.NewReplacer("name: hub-a\n", "name: "+names[i]+"\n", m.Data, peer.Data, "bootstrap: true\n", "").Replace(config)
		if err := errors.Join(err, os.WriteFile(peer.Config, []byte(own), 0o600), peer.Start()); err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(peer.Kill)
	}
	return members
}
