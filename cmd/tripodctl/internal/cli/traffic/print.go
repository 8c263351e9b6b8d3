package traffic

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

var reasonTexts = map[v1alpha1.TargetReason]string{
	v1alpha1.TargetActive:        "active cluster",
	v1alpha1.TargetWeighted:      "by weight",
	v1alpha1.TargetNearest:       "nearest healthy cluster",
	v1alpha1.TargetRule:          "routing rule",
	v1alpha1.TargetWithinLag:     "nearest cluster within the replication lag limit",
	v1alpha1.TargetLagUnknown:    "sent to the primary, because the replication lag is unknown",
	v1alpha1.TargetSuspended:     "paused until the new primary is ready",
	v1alpha1.TargetShed:          "refused while a center is lost",
	v1alpha1.TargetNoDestination: "no cluster can serve",
}

func printList(w io.Writer, all []routestatus.Summary, wide bool) error {
	header := []string{"NAMESPACE", "NAME", "HOST", "MODE", "ROUTE", "DESTINATIONS"}
	if wide {
		header = append(header, "DRIVERS", "EPOCH")
	}
	var rows [][]string
	for _, s := range all {
		row := []string{s.Namespace, s.Name, s.Host, string(s.Mode), string(s.State), destinations(s), strings.Join(s.Drivers, ","), fmt.Sprint(s.Epoch)}
		rows = append(rows, row[:len(header)])
	}
	return output.Table(w, header, output.PlainRows(rows))
}

// destinations summarizes the default traffic. The clusters take precedence over DNS, which only selects the entry.
func destinations(s routestatus.Summary) string {
	var dns string
	var clusters []string
	for _, f := range s.Flows {
		if text := cmp.Or(f.Destinations.String(), "none"); f.Entry == routestatus.EntryDNS {
			dns = text
		} else if f.Match == "default" && !f.Outdated {
			clusters = append(clusters, text)
		}
	}
	if clusters = slices.Compact(clusters); len(clusters) > 1 {
		return "depends on the entry cluster"
	}
	return cmp.Or(append(clusters, dns)...)
}

func printDetails(w io.Writer, s routestatus.Summary) error {
	fmt.Fprintf(w, "Host:     %s\nMode:     %s\nDrivers:  %s\nRoute:    %s (epoch %d)\n\n",
		output.OneLine(s.Host), s.Mode, output.OneLine(strings.Join(s.Drivers, ", ")), s.State, s.Epoch)
	var rows [][]string
	for _, f := range s.Flows {
		var excluded []string
		for _, e := range f.Excluded {
			excluded = append(excluded, fmt.Sprintf("%s (%s)", e.Cluster, e.Reason.Text()))
		}
		why := cmp.Or(reasonTexts[f.Reason], string(f.Reason))
		if f.Outdated {
			why = "outdated report"
		}
		rows = append(rows, []string{f.Entry, f.Match, cmp.Or(f.Destinations.String(), "none"), why, strings.Join(excluded, ", ")})
	}
	if err := output.Table(w, []string{"ENTRY", "MATCH", "DESTINATIONS", "WHY", "EXCLUDED"}, output.PlainRows(rows)); err != nil || len(s.Clusters) == 0 {
		return err
	}
	fmt.Fprintln(w)
	return printProofs(w, s.Clusters)
}

func printProofs(w io.Writer, clusters []routestatus.ClusterProof) error {
	header := []string{"CLUSTER", "ROUTE", "PROVEN-PODS", "EPOCH"}
	if slices.ContainsFunc(clusters, func(c routestatus.ClusterProof) bool { return c.Proxy != nil }) {
		header = append(header, "PROXY-PODS")
	} else if slices.ContainsFunc(clusters, func(c routestatus.ClusterProof) bool { return c.Limits != nil }) {
		header = append(header, "LIMIT-PER-GATEWAY-POD") // A route has either a proxy or gateways.
	}
	var rows [][]string
	for _, c := range clusters {
		state, pods, epoch, last := string(c.State), "", "", describeLimits(c.Limits)
		if c.Proxy != nil {
			last = fmt.Sprintf("%d/%d", c.Proxy.ReadyPods, c.Proxy.Pods)
		}
		if c.Outdated {
			state += " (outdated report)"
		}
		if c.GatewayPods > 0 {
			pods = fmt.Sprintf("%d/%d", c.ProvenPods, c.GatewayPods)
		}
		if c.Epoch > 0 {
			epoch = fmt.Sprint(c.Epoch)
		}
		rows = append(rows, []string{c.Cluster, state, pods, epoch, last}[:len(header)])
	}
	return output.Table(w, header, output.PlainRows(rows))
}

func describeLimits(l *v1alpha1.AppliedLimits) string {
	if l == nil {
		return ""
	}
	var parts []string
	if l.ConcurrentRequests > 0 {
		parts = append(parts, fmt.Sprintf("%d concurrent", l.ConcurrentRequests))
	}
	if l.RequestsPerSecond > 0 {
		parts = append(parts, fmt.Sprintf("%d/s", l.RequestsPerSecond))
	}
	return fmt.Sprintf("%s (ready pods: %d)", strings.Join(parts, ", "), l.ReadyPods)
}

func printProblems(w io.Writer, all ...routestatus.Summary) {
	for _, s := range all {
		for _, problem := range s.Problems {
			fmt.Fprintf(w, "%s/%s: %s\n", s.Namespace, s.Name, output.OneLine(problem))
		}
	}
}

// describeProof says what the proof of a proven route covers.
func describeProof(g *v1alpha1.GlobalService) string {
	if g.ClusterDriver() == "" {
		return fmt.Sprintf("applied by the hub; DNS resolvers may return the old addresses for another %ds", g.Spec.TTLSeconds)
	}
	clusters := g.RoutedClusters()
	lost := slices.DeleteFunc(slices.Clone(clusters), func(c string) bool { return !g.Site(c).Lost })
	text := fmt.Sprintf("confirmed in %d of %d clusters", len(clusters)-len(lost), len(clusters))
	if len(lost) > 0 {
		text += "; lost clusters: " + strings.Join(lost, ", ")
	}
	return output.OneLine(text)
}

// printableError removes the control characters that an agent's message may contain.
type printableError struct{ error }

func (e printableError) Error() string { return output.OneLine(e.error.Error()) }
func (e printableError) Unwrap() error { return e.error }
