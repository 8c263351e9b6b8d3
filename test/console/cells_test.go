package console

import (
	"fmt"
	"strings"
	"testing"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/routeagent"
)

// TestCellsInChromium sets up what hub/console/web/test/cells.test.ts needs.
func TestCellsInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	var members []*hubprocess.Member
	h := startHub(t, func(first *hubprocess.Member) { members = first.StartPeers(t) })
	var agents []*routeagent.Agent
	for i := range 3 {
		h.cluster(t, i)
		agents = append(agents, routeagent.Start(t, fmt.Sprint("cluster-", i), members...))
	}
	h.create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: bank}}`)
	clusters := strings.NewReplacer("north-1", "cluster-0", "north-2", "cluster-1", "south-1", "cluster-2", "192.0.2.", "127.0.0.")
	h.create(t, "%s", clusters.Replace(manual.Manifests(t, "cells", "Define a KeySpace")[0]))
	browser.Play(t, "../..", "cells", map[string]string{"local": h.local(t), "pictures": *pictures}, func(request string) string {
		for _, agent := range agents {
			agent.StallSeal.Store(request == "stall the write pause")
			agent.StallCopy.Store(request == "stall the copy")
			if request == "violate a rule" {
				agent.Finding.Store(&cellcommand.Finding{Rule: "KeyNull", SQL: `ALTER TABLE public."<b>entries" ALTER account SET NOT NULL;`,
					Message: `key column account of table public."<b>entries" allows nulls, but a row without a key belongs to no cell`})
			}
		}
		return "done"
	})
}
