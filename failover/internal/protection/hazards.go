package protection

import (
	"cmp"
	"fmt"
	"net/netip" //nolint:depguard // This package only parses and compares addresses.
	"slices"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

const (
	reasonSecondPrimary          = "SecondPrimary"
	reasonFormerPrimaryNotFenced = "FormerPrimaryNotFenced"
)

// hazards finds the ways in which a fully replicated dataset could still lose data or get two writers. They withdraw
// the condition Protected, but delay no role change.
type hazards struct{ *reconciler }

// first returns the most urgent hazard. The reason is empty if there is none.
func (p hazards) first() (reason, message string) {
	if cluster := p.secondPrimary(); cluster != "" {
		return reasonSecondPrimary, fmt.Sprintf("cluster %s runs a second primary, and its writes will not be replicated. "+
			"Keep clients away from it until its agent has fenced it. Currently, %s", cluster, waitReporter(p).describe(cluster))
	}
	if cluster := p.unfencedFormerPrimary(); cluster != "" {
		return reasonFormerPrimaryNotFenced, fmt.Sprintf("the former primary in cluster %s will accept writes when it is powered on, until its agent "+
			"has fenced it. Keep clients away from it. If the cluster is lost permanently, remove it from spec.members", cluster)
	}
	if cluster, address := p.unfenceableNode(); address != "" {
		return snapshot.ReasonSafetyCheckFailed, fmt.Sprintf("the NetworkFence in cluster %s does not cover the node %s of cluster %s, which could keep "+
			"writing after a failover. Add that address to its spec.cidrs. If the nodes reach the storage from other addresses, annotate it with "+
			"tripod.dev/storage-network=separate", p.next.StoragePeer(cluster), address, cluster)
	}
	if message := cmp.Or(unusableStandby(p.Snapshot, p.next), misplacedRows(p.KeySpaces, p.app), p.failedCheck()); message != "" {
		return snapshot.ReasonSafetyCheckFailed, message
	}
	return "", ""
}

// secondPrimary returns a standby's cluster that reports a running primary without a guard, or "".
func (p hazards) secondPrimary() string {
	if p.committed.Status.Phase != v1alpha1.DatasetSteady || p.next.Status.Epoch != p.committed.Status.Epoch {
		return ""
	}
	for _, m := range p.committed.Spec.Members {
		o, fresh := snapshot.FreshObservation(p.Snapshot, p.committed, m.Cluster)
		if fresh && m.Cluster != p.next.Status.Primary && o.Role == v1alpha1.RolePrimary && o.State == v1alpha1.StateRunning && o.Guarded == v1alpha1.Unguarded {
			return m.Cluster
		}
	}
	return ""
}

// unfencedFormerPrimary returns a former primary that only an attestation says has stopped, or "". A guard
// starts no primary without a lease, and synchronousStorage covers fenced storage.
func (p hazards) unfencedFormerPrimary() string {
	for _, ms := range p.next.Status.Members {
		if ms.FenceAttested && ms.Epoch < p.next.Status.Epoch && ms.Guarded != v1alpha1.Guarded && p.next.StoragePeer(ms.Cluster) == "" {
			return ms.Cluster
		}
	}
	return ""
}

// unusableStandby describes a standby that confirms commits but that no failover would promote, or is empty.
func unusableStandby(s *snapshot.Snapshot, d *v1alpha1.Dataset) string {
	for _, cluster := range d.Status.Synchronous() {
		if cluster == d.Status.Primary {
			continue
		}
		if why, allowed := replicas.WhyContentsDiffer(d, cluster); why != "" && !allowed {
			return why
		}
		if why := replicas.WhyGuardRefuses(s, d, cluster); why != "" {
			return why
		}
	}
	return ""
}

// misplacedRows describes a cell's rows of slots that another cell owns, or is empty. Both cells may have accepted writes for them.
func misplacedRows(keySpaces []*v1alpha1.KeySpace, cell *v1alpha1.Application) string {
	for _, k := range keySpaces {
		for _, f := range k.Status.Findings {
			if cell != nil && k.Namespace == cell.Namespace && f.Cell == cell.Name && f.Rule == string(cellcommand.RuleMisplacedRows) {
				return fmt.Sprintf("%s. See tripodctl cells %s", f.Message, snapshot.Key(k))
			}
		}
	}
	return ""
}

// unfenceableNode returns a node address of the primary's cluster that its storage peer's fence would not block. The address is "" if there is none.
func (p hazards) unfenceableNode() (cluster, address string) {
	cluster = p.next.Status.Primary
	primary, _ := snapshot.FreshObservation(p.Snapshot, p.committed, cluster)
	peer, _ := snapshot.FreshObservation(p.Snapshot, p.committed, p.next.StoragePeer(cluster))
	var ranges []netip.Prefix
	for _, cidr := range peer.FenceCIDRs {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			ranges = append(ranges, prefix)
		}
	}
	for _, address := range primary.NodeAddresses {
		ip, _ := netip.ParseAddr(address)
		// A dual-stack node reaches the storage in one address family, and the fence shows which.
		sameFamily := slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Addr().BitLen() == ip.BitLen() })
		if sameFamily && !slices.ContainsFunc(ranges, func(r netip.Prefix) bool { return r.Contains(ip) }) {
			return cluster, address
		}
	}
	return cluster, ""
}

// failedCheck describes the first failed safety check of this epoch, or is empty. Silence repairs nothing, so a report
// counts at any age, and the condition keeps its value while the primary reports no checks.
func (p hazards) failedCheck() string {
	for _, m := range p.committed.Spec.Members {
		o, fresh := snapshot.FreshObservation(p.Snapshot, p.committed, m.Cluster)
		for _, c := range o.Checks {
			if c.Problem != "" && traits.IsSafetyCheck(c.Name) && (fresh || o.Epoch == p.next.Status.Epoch) {
				return fmt.Sprintf("the check %s has failed in cluster %s: %s", c.Name, m.Cluster, c.Problem)
			}
		}
	}
	previous := snapshot.FalseCondition(p.committed.Status.Conditions, v1alpha1.ConditionProtected)
	if _, running := p.primary(); !running && previous != nil && previous.Reason == snapshot.ReasonSafetyCheckFailed {
		return previous.Message
	}
	return ""
}
