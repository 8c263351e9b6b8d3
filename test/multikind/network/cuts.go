package network

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/toolbox/rootfs"
)

// Cut makes the bridge drop exactly the given directions between centers, and all packets
// of the isolated nodes, in one transaction. Without either it heals everything.
func Cut(ctx context.Context, toolbox rootfs.Root, nodes []center.Plan, cuts fault.Cuts, isolated []string) error {
	rules, err := cutRules(nodes, cuts, isolated)
	if err != nil {
		return err
	}
	pid, err := switchProcess(nodes[0].Switch)
	if err != nil {
		return err
	}
	nft := toolbox.Command(ctx, "nft", "-f", "-")
	command := toolbox.Command(ctx, "nsenter", append([]string{"--target", strconv.Itoa(pid), "--net", "--"}, nft.Args...)...)
	command.Stdin = strings.NewReader(rules)
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("load packet rules: %w: %s", err, out)
	}
	return nil
}

// cutRules renders cuts. The host itself, and whoever reaches the lab through it, is fault.Outside.
// The chain must precede br_netfilter's hook, which skips chains of priority 0 on Linux 6.1.
func cutRules(nodes []center.Plan, cuts fault.Cuts, isolated []string) (string, error) {
	var drops strings.Builder
	links := map[string][]string{fault.Outside: {strconv.Quote(uplink)}}
	for _, node := range nodes {
		link := strconv.Quote(node.HostLink)
		links[node.Center] = append(links[node.Center], link)
		if slices.Contains(isolated, node.Name) {
			fmt.Fprintf(&drops, "\t\tiifname %[1]s drop\n\t\toifname %[1]s drop\n", link)
		}
	}
	for _, cut := range cuts.Sorted() {
		for _, end := range []string{cut.From, cut.To} {
			if links[end] == nil {
				return "", fmt.Errorf("cut %s: the lab has no center %s", cut, end)
			}
		}
		fmt.Fprintf(&drops, "\t\tiifname { %s } oifname { %s } drop\n", strings.Join(links[cut.From], ", "), strings.Join(links[cut.To], ", "))
	}
	return fmt.Sprintf(`table bridge %[1]s
delete table bridge %[1]s
table bridge %[1]s {
	chain forward {
		type filter hook forward priority filter; policy accept;
%s	}
}
`, nodes[0].Bridge, &drops), nil
}
