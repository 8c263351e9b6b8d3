package upgrade

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tripod.dev/tripod"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// maxObjects is the number of objects that are named for each step, except in JSON.
const maxObjects = 5

// standardSteps end the sections of the procedure in every upgrade.
var standardSteps = []step{
	{Section: "Before you begin", Text: "Push the release's images. Run `tripodctl hub status` and `tripodctl hub backup FILE`."},
	{Section: "Hub members", Text: "Upgrade one member at a time, and the leader last. See docs/upgrade.md#hub-members"},
	{Section: "Agents", Text: "Apply `tripodctl agent-manifest CLUSTER --upgrade` in one cluster at a time. See docs/upgrade.md#agents"},
	{Section: "Guards", Text: "Set the new guard image in each database's StatefulSet in the hub. See docs/upgrade.md#guards"},
	{Section: "After the upgrade", Text: "Check that `tripodctl hub status` and `tripodctl apps` exit with code 0."},
}

type plan struct {
	From  string `json:"from"`
	Steps []step `json:"steps"`
}

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var from, format string
	c := &cobra.Command{
		Use:   "upgrade-plan",
		Short: "List the steps that upgrade this fleet to the release of this tripodctl",
		Long: `List the steps that upgrade this fleet to the release of this tripodctl.

The command changes nothing. It reads the hub's version and objects, and prints the steps of
docs/upgrade.md that apply, in order. A version between two releases counts as the older one.
The hub forgets its former release, so pass --from once you have upgraded it.`,
		Example: `  tripodctl upgrade-plan
  tripodctl upgrade-plan --from 7db1377 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			release, err := startingRelease(cmd.Context(), conn, from)
			if err != nil {
				return err
			}
			hub, err := conn.Client()
			if err != nil {
				return err
			}
			uses, err := readUsage(cmd.Context(), hub)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), newPlan(release, uses))
			}
			newPlan(release, uses).print(cmd.OutOrStdout())
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "", "release that the fleet ran before the upgrade (default: that of the oldest hub member)")
	output.Flag(c, &format, "text", "json")
	return c
}

// startingRelease returns an index of releases.
func startingRelease(ctx context.Context, conn *hubconn.Connection, from string) (int, error) {
	if from != "" {
		if i := releaseIndex(from); i >= 0 {
			return i, nil
		}
		var names []string
		for _, r := range releases {
			names = append(names, r.name)
		}
		return 0, fmt.Errorf("--from %q is no earlier release. Use one of %s", from, strings.Join(names, ", "))
	}
	admin, closeAdmin, err := conn.Admin()
	if err != nil {
		return 0, err
	}
	defer closeAdmin()
	status, err := hubconn.GetStatus(ctx, admin)
	return oldestRelease(status), err
}

// oldestRelease goes by the store's level, which no member is below, and by the members' versions.
func oldestRelease(status *hubv1.StatusResponse) (oldest int) {
	for i, r := range releases {
		if r.level <= status.GetLevel() {
			oldest = i
		}
	}
	for _, member := range status.GetMembers() {
		if i := releaseIndex(member.GetVersion()); i >= 0 {
			oldest = min(oldest, i)
		}
	}
	return oldest
}

func newPlan(from int, uses usage) plan {
	page, _ := tripod.Manual.ReadFile("docs/upgrade.md") // It is embedded.
	position := func(s step) int {
		return slices.IndexFunc(standardSteps, func(standard step) bool { return standard.Section == s.Section })
	}
	steps := append(applicable(parseSteps(string(page)), from, uses), standardSteps...)
	slices.SortStableFunc(steps, func(a, b step) int { return position(a) - position(b) })
	return plan{From: releases[from].name, Steps: steps}
}

func (p plan) print(out io.Writer) {
	fmt.Fprintf(out, "Upgrade from release %s. `tripodctl manual` opens the pages.\n", p.From)
	for i, s := range p.Steps {
		if i == 0 || s.Section != p.Steps[i-1].Section {
			fmt.Fprintf(out, "\n%s\n", s.Section)
		}
		fmt.Fprintf(out, "%3d. %s\n", i+1, s.Text)
		if more := len(s.Objects) - maxObjects; more > 0 {
			fmt.Fprintf(out, "     for %s and %d more\n", strings.Join(s.Objects[:maxObjects], ", "), more)
		} else if len(s.Objects) > 0 {
			fmt.Fprintf(out, "     for %s\n", strings.Join(s.Objects, ", "))
		}
	}
}
