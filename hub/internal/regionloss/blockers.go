package regionloss

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// maxProbes limits the connections that are attempted at once.
const maxProbes = 1024

type findings []*hubv1.RegionFinding

func (f *findings) add(object, format string, args ...any) {
	*f = append(*f, &hubv1.RegionFinding{Object: object, Message: fmt.Sprintf(format, args...)})
}

// refusal returns an error that names the findings, or nil.
func (f findings) refusal(region string) error {
	const shown = 20 // gRPC limits the size of a status
	if len(f) == 0 {
		return nil
	}
	text := fmt.Sprintf("region %s cannot be declared lost, and nothing was changed:", region)
	for _, finding := range f[:min(len(f), shown)] {
		text += fmt.Sprintf("\n  %s %s.", finding.GetObject(), finding.GetMessage())
	}
	if len(f) > shown {
		text += fmt.Sprintf("\n  Run tripodctl region status to see %d more.", len(f)-shown)
	}
	return status.Error(codes.FailedPrecondition, text)
}

// blockers returns everything that contradicts a statement now.
func (v *survey) blockers(ctx context.Context, loss *v1alpha1.RegionLoss) findings {
	return slices.Concat(v.hubBlockers(loss), v.clusterBlockers(loss), v.answeringAddresses(ctx, loss))
}

func (v *survey) hubBlockers(loss *v1alpha1.RegionLoss) (found findings) {
	self, recovers := "Hub member "+v.self.Name, len(loss.ExcludedMembers) > 0
	switch {
	case v.self.Region == loss.Region:
		found.add(self, "is in the region and answers. Select a member in another region with --hub")
	case v.Store.Membership().LeftBehind() != nil, v.Store.Unadmitted() != "":
		found.add(self, "has obsolete or incomplete data. Select another member with --hub, or restore a backup (docs/hub-runbook.md)")
	case v.Store.Incarnations().Sealed():
		found.add("The hub", "was restored and is read-only. First run tripodctl hub restore approve")
	case v.now.Sub(v.started) < v.TTL:
		found.add(self, "has just started, and agents may still connect. Repeat the command in %v", v.TTL)
	case recovers == v.hasLeader, loss.Incarnation != int64(v.Store.Incarnation()):
		found.add("The hub", "has gained or lost its quorum since the statement was written. Declare the loss again")
	}
	if keys := len(v.Store.Incarnations().Operators()); keys < statement.Required {
		found.add("The hub", "has %d of the %d required operator keys. Without a quorum, restore a backup of this member (docs/hub-runbook.md)",
			keys, statement.Required)
	}
	for _, m := range v.others {
		switch name := "Hub member " + m.Name; {
		case m.standing == nil:
		case m.Region == loss.Region:
			found.add(name, "answers. If the hub regains its quorum, no statement is needed. Otherwise stop tripod-hub there")
		case recovers && v.yieldsTo(m):
			found.add(name, "has also survived, and must run the recovery. Repeat the command with --hub %s", m.Address)
		}
	}
	return found
}

// yieldsTo chooses one of several survivors, so that two of them cannot both recover the hub.
func (v *survey) yieldsTo(m otherMember) bool {
	return m.standing.Unadmitted == "" && cmp.Or(cmp.Compare(m.standing.Incarnation, v.Store.Incarnation()),
		cmp.Compare(m.standing.AppliedIndex, v.Store.AppliedIndex()), cmp.Compare(v.self.Name, m.Name)) > 0
}

func (v *survey) clusterBlockers(loss *v1alpha1.RegionLoss) (found findings) {
	connected, _ := v.clustersIn(loss.Region)
	if len(loss.StoppedClusters) == 0 {
		found.add("Region "+loss.Region, "sends heartbeats from all of its clusters (%s). To leave it, run tripodctl region evacuate. "+
			"If only the hub has failed, follow docs/hub-runbook.md", strings.Join(connected, ", "))
		return found
	}
	for _, cluster := range loss.StoppedClusters {
		if last, _ := v.contact([]string{cluster}); last.After(loss.StoppedAt.Time) {
			found.add("Cluster "+cluster, "was running at %s, after the stated time. Declare the loss again when it has stopped", last.UTC().Format(time.RFC3339))
		}
	}
	for _, d := range v.Datasets {
		name := types.NamespacedName{Namespace: d.Namespace, Name: d.Name}
		for _, m := range d.Spec.Members {
			replica := fleetstate.CopyKey{Dataset: name, Cluster: m.Cluster}
			switch o, _ := v.Observations.Get(replica); {
			case slices.Contains(connected, m.Cluster) && o.GetState() == string(v1alpha1.StateRunning):
				found.add("Dataset "+name.String(), "has a running primary in cluster %s. Power that cluster off, or recover only the hub (docs/hub-runbook.md)", m.Cluster)
			case slices.Contains(loss.StoppedClusters, d.Status.Primary) && v.Observations.Receiving(replica, v.TTL/2):
				found.add("Dataset "+name.String(), "still replicates new writes from cluster %s to %s. Power cluster %[1]s off", d.Status.Primary, m.Cluster)
			}
		}
	}
	return found
}

// answeringAddresses returns the agents and databases of the stopped clusters that accept a connection. The hub cannot stop them.
func (v *survey) answeringAddresses(ctx context.Context, loss *v1alpha1.RegionLoss) (found findings) {
	owners := map[string]string{}
	for _, c := range v.Clusters {
		for _, address := range c.AgentAddresses() {
			if slices.Contains(loss.StoppedClusters, c.Name) {
				owners[address] = "The agent of cluster " + c.Name
			}
		}
	}
	for _, d := range v.Datasets {
		for _, m := range d.Spec.Members {
			if m.Address != "" && slices.Contains(loss.StoppedClusters, m.Cluster) {
				owners[m.Address] = fmt.Sprintf("The database of dataset %s/%s in cluster %s", d.Namespace, d.Name, m.Cluster)
			}
		}
	}
	maps.DeleteFunc(owners, func(address, _ string) bool { return slices.Contains(loss.IgnoredAddresses, address) })
	for _, address := range accepting(ctx, v.Dialer, slices.Sorted(maps.Keys(owners))) {
		found.add(owners[address], "accepts connections at %s. Power the cluster off. If only a proxy answers there, add --ignore-address %[1]s", address)
	}
	return found
}

// accepting returns the addresses that accept a TCP connection.
func accepting(ctx context.Context, dialer net.Dialer, addresses []string) []string {
	dialer.Timeout = probeTimeout
	accepted := make([]string, len(addresses))
	var probes errgroup.Group
	probes.SetLimit(maxProbes)
	for i, address := range addresses {
		probes.Go(func() error {
			conn, err := dialer.DialContext(ctx, "tcp", address)
			if err != nil {
				return err
			}
			accepted[i] = address
			return conn.Close()
		})
	}
	_ = probes.Wait() // a failure is the expected result
	return slices.DeleteFunc(accepted, func(address string) bool { return address == "" })
}
