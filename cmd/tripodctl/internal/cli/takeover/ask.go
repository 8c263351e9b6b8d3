package takeover

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Terminal prompts the user for values that the flags do not set.
type Terminal struct {
	In  io.Reader
	Out io.Writer
}

// askForClusters prompts for To if the flag is unset and the command is interactive.
func (t *connections) askForClusters(ctx context.Context) error {
	if t.Terminal == nil || len(t.To) > 0 {
		return nil
	}
	var fleet v1alpha1.ClusterList
	if err := t.hub.List(ctx, &fleet); err != nil {
		return fmt.Errorf("cannot list the clusters that could get a standby: %w. Name them with --to", err)
	}
	// A read from a terminal cannot be cancelled. It ends with the process.
	answer := make(chan []string, 1)
	go func() { answer <- t.Terminal.clusters(t.Cluster, fleet.Items) }()
	select {
	case t.To = <-answer:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// clusters asks until the answer names other clusters than home, each once. It returns none for an
// empty answer, and without a question if there is nothing to choose.
func (p Terminal) clusters(home string, fleet []v1alpha1.Cluster) []string {
	at := slices.IndexFunc(fleet, func(c v1alpha1.Cluster) bool { return c.Name == home })
	if at < 0 || len(fleet) == 1 {
		return nil
	}
	var others []string
	fmt.Fprintf(p.Out, "The database runs in %s. These clusters can run a standby:\n", home)
	for _, c := range fleet {
		if c.Name != home {
			others = append(others, c.Name)
			fmt.Fprintf(p.Out, "  %s (region %s, %s)\n", c.Name, c.Spec.Region, strings.ToLower(string(link(fleet[at].Spec.Region, c.Spec.Region))))
		}
	}
	for lines := bufio.NewScanner(p.In); ; {
		fmt.Fprint(p.Out, "Which clusters should get a standby? Type their names, or press Enter to cancel: ")
		lines.Scan() // at the end of the input the text is empty
		chosen := strings.FieldsFunc(strings.ToLower(lines.Text()), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		if len(chosen) == 0 {
			return nil
		}
		if wrong := unlistedOrTwice(chosen, others); wrong != "" {
			if slices.Contains(others, wrong) {
				fmt.Fprintf(p.Out, "%q is named twice. Name each cluster once.\n", wrong)
			} else {
				fmt.Fprintf(p.Out, "%.63q is not in the list of clusters.\n", wrong)
			}
			continue
		}
		fmt.Fprintf(p.Out, "To skip this prompt next time, pass --to %s.\n\n", strings.Join(chosen, ","))
		return chosen
	}
}

func unlistedOrTwice(chosen, listed []string) string {
	for i, name := range chosen {
		if !slices.Contains(listed, name) || slices.Contains(chosen[:i], name) {
			return name
		}
	}
	return ""
}

// link is that of a copy in region, whose primary is in homeRegion.
func link(homeRegion, region string) v1alpha1.Link {
	if region != homeRegion {
		return v1alpha1.LinkAsynchronous
	}
	return v1alpha1.LinkSynchronous
}

// confirmWorkload asks whether a workload should move with the primary. The default is yes unless there is a risk.
func (p Terminal) confirmWorkload(ctx context.Context, name, risk string) bool {
	choices := "Y/n"
	if risk != "" {
		choices = "y/N"
	}
	fmt.Fprintf(p.Out, "%s uses the database. %sMove it with the primary in a failover or switchover (--standby-workloads)? [%s] ", name, risk, choices)
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(p.In).ReadString('\n') // The end of the input selects the default.
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case text := <-answer:
		return text == "y" || text == "yes" || text == "" && risk == ""
	case <-ctx.Done():
		return false
	}
}
