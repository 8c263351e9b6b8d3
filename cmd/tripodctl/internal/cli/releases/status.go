package releases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
)

func newStatusCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "status",
		Short:   "Show the progress of a placement's release, and each cluster's revision",
		Example: "  tripodctl release status shop/shop --watch",
	}
	onPlacement(c, conn, func(cmd *cobra.Command, p *staged) error {
		s, out := p.Status.Release, cmd.OutOrStdout()
		if format == "json" {
			return output.JSON(out, s)
		}
		fmt.Fprintln(out, output.OneLine(p.released().Message))
		if err := p.checkAcceptsRequests(); err != nil {
			fmt.Fprintln(out, err)
		}
		if s.MinRevision > 0 {
			fmt.Fprintf(out, "revisions before %d cannot be released, because they are incompatible with a migration\n", s.MinRevision)
		}
		if r := s.Revision(s.LatestRevision); r.Warning != "" {
			fmt.Fprintf(out, "Warning: in revision %d, %s\n", r.Number, r.Warning)
		}
		if len(s.RestoredSecrets) > 0 {
			fmt.Fprintln(out, "Warning:", revision.SecretsWarning(s.RestoredSecrets))
		}
		for _, r := range s.Retained {
			fmt.Fprintf(out, "cluster %s still has objects of revision %d (%s)\n", r.Cluster, r.Revision, r.State)
		}
		for _, entry := range p.Status.Placed {
			if entry.StagedVersion == 0 {
				fmt.Fprintf(out, "%s %s is not staged, so its changes reach all clusters immediately\n", entry.Kind, entry.Name)
			}
		}
		fmt.Fprintln(out)
		return output.Table(out, []string{"CLUSTER", "REVISION", "HEALTHY", "STAGE", "PHASE"}, p.clusterRows())
	})
	output.ListFlags(c, &format, "table", "json")
	return c
}

func (p *staged) clusterRows() (rows [][]string) {
	s := p.Status.Release
	for _, c := range s.Clusters {
		healthy, position, phase := "-", "-", "-"
		for _, counts := range p.Status.Clusters {
			if counts.Cluster == c.Cluster {
				healthy = fmt.Sprintf("%d/%d", counts.Healthy, p.Status.Templates-counts.Omitted)
			}
		}
		for i, stage := range s.Stages {
			if slices.Contains(stage.Clusters, c.Cluster) {
				position, phase = fmt.Sprintf("%d (%s)", i+1, stage.Name), string(stage.Phase)
			}
		}
		rows = append(rows, []string{c.Cluster, assignmentText(c), healthy, position, phase})
	}
	return rows
}

func newHistoryCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "history",
		Short:   "List a placement's stored revisions",
		Example: "  tripodctl release history shop/shop",
	}
	onPlacement(c, conn, func(cmd *cobra.Command, p *staged) error {
		s := p.Status.Release
		if format == "json" {
			return output.JSON(cmd.OutOrStdout(), s.Revisions)
		}
		var rows [][]string
		for _, r := range s.Revisions {
			phase := string(r.Phase)
			if r.RejectedBy != "" {
				phase += ", rejected by " + output.OneLine(r.RejectedBy)
			}
			rows = append(rows, []string{fmt.Sprint(r.Number), phase, clustersWith(s, r.Number), output.Age(r.CreatedAt.Time), cmp.Or(r.Changes, "-")})
		}
		return output.Table(cmd.OutOrStdout(), []string{"REVISION", "PHASE", "CLUSTERS", "AGE", "CHANGES"}, rows)
	})
	output.ListFlags(c, &format, "table", "json")
	return c
}

func clustersWith(s *v1alpha1.ReleaseStatus, number int64) string {
	var names []string
	for _, c := range s.Clusters {
		if c.Revision == number || c.Candidate != nil && c.Candidate.Revision == number {
			names = append(names, c.Cluster)
		}
	}
	return cmp.Or(strings.Join(names, ","), "-")
}
