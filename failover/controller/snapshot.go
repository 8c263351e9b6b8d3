package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// snapshot gathers everything that one turn is decided from.
func (c *Controller) snapshot(ctx context.Context) (*failover.Snapshot, error) {
	s := &failover.Snapshot{Config: c.cfg.Engine, Now: time.Now(), Uptime: c.uptime(), Previous: c.detection, Brief: c.uptime() < c.nextFullTurn,
		Traits: c.cfg.Traits, Fence: c.fence, ProofsOver: c.proofsOver, Results: c.sender.results(), Incarnation: int64(c.cfg.Incarnation())}
	var clusters []*v1alpha1.Cluster
	var err error
	read := func(f func() error) {
		if err == nil {
			err = f()
		}
	}
	var cl v1alpha1.ClusterList
	var al v1alpha1.ApplicationList
	var dl v1alpha1.DatasetList
	var gl v1alpha1.GlobalServiceList
	var rl v1alpha1.RecoveryRunList
	var pl v1alpha1.RecoveryPlanList
	var vl v1alpha1.ApprovalList
	var ml v1alpha1.PlacementList
	var bl v1alpha1.BackupPolicyList
	var kl v1alpha1.KeySpaceList
	read(func() (e error) { clusters, e = list(ctx, c.objects, &cl, pointers(&cl.Items)); return })
	read(func() (e error) { s.Applications, e = list(ctx, c.objects, &al, pointers(&al.Items)); return })
	read(func() (e error) { s.Datasets, e = list(ctx, c.objects, &dl, pointers(&dl.Items)); return })
	read(func() (e error) { s.Services, e = list(ctx, c.objects, &gl, pointers(&gl.Items)); return })
	read(func() (e error) { s.Runs, e = list(ctx, c.objects, &rl, pointers(&rl.Items)); return })
	read(func() (e error) { s.Plans, e = list(ctx, c.objects, &pl, pointers(&pl.Items)); return })
	read(func() (e error) { s.Approvals, e = list(ctx, c.objects, &vl, pointers(&vl.Items)); return })
	read(func() (e error) { s.Placements, e = list(ctx, c.objects, &ml, pointers(&ml.Items)); return })
	read(func() (e error) { s.Policies, e = list(ctx, c.objects, &bl, pointers(&bl.Items)); return })
	read(func() (e error) { s.KeySpaces, e = list(ctx, c.objects, &kl, pointers(&kl.Items)); return })
	if len(s.KeySpaces) > 0 {
		var ol v1alpha1.ReleaseOrderList
		read(func() (e error) { s.Orders, e = list(ctx, c.objects, &ol, pointers(&ol.Items)); return })
		byName(s.Orders)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the current state of the applications: %w", err)
	}
	s.Approvals = slices.DeleteFunc(s.Approvals, isForRelease)
	byName(s.Applications)
	byName(s.Datasets)
	byName(s.Services)
	byName(s.Runs)
	byName(clusters)
	s.Placements = namedBy(s.Applications, s.Placements)
	byName(s.Placements)
	byName(s.Plans)
	byName(s.Policies)
	byName(s.KeySpaces)
	c.prober.addTo(s)
	if !s.Brief {
		s.Capacity = capacityByApplication(clusters)
		s.Probes = c.clients.Sync(s.Applications, s.Services)
	}
	s.Kubernetes, s.StorageClasses = map[string]*v1alpha1.KubernetesStatus{}, map[string]v1alpha1.StorageClasses{}
	for _, cl := range clusters {
		s.Kubernetes[cl.Name], s.StorageClasses[cl.Name] = cl.Status.Kubernetes, cl.Spec.StorageClasses
	}
	s.Fleet = c.fleet(clusters, s.Now)
	s.Observed = c.observed()
	return s, nil
}

// fence reports a lease's expiry only if this member has applied revision, because otherwise it may lack
// earlier renewals. A leader has applied it, but a deposed leader that does not know it yet writes through
// its successor.
func (c *Controller) fence(cluster string, revision int64) (bool, time.Duration) {
	over, age := c.cfg.Leases.Fence(cluster, revision)
	return over && c.cfg.Applied() >= revision, age
}

func (c *Controller) proofsOver(of failover.Copy, revision int64) bool {
	return c.cfg.ProofsOver != nil && c.cfg.ProofsOver(of.Cluster, of.Dataset.String(), revision)
}

func pointers[T any](items *[]T) func() []*T {
	return func() []*T {
		out := make([]*T, len(*items))
		for i := range *items {
			out[i] = &(*items)[i]
		}
		return out
	}
}

func byName[T client.Object](objects []T) {
	slices.SortFunc(objects, func(a, b T) int {
		return cmp.Or(strings.Compare(a.GetNamespace(), b.GetNamespace()), strings.Compare(a.GetName(), b.GetName()))
	})
}

func (c *Controller) fleet(clusters []*v1alpha1.Cluster, now time.Time) failover.Fleet {
	f := failover.Fleet{Members: c.cfg.Vantages.Members(), Sightings: map[string]failover.Sighting{}, Watching: c.uptime() - c.since,
		Prompt: c.cfg.Leases.Prompt(), AgentProbes: agentProbes(clusters)}
	youngest := c.uptime()
	for _, cl := range clusters {
		// A hub whose clusters are still to join must not open the breaker
		// against itself.
		if cl.Spec.Admission != v1alpha1.AdmissionAccepted || !cl.HasJoined() {
			continue
		}
		over, silent := c.cfg.Leases.Fence(cl.Name, 0)
		if left := c.cfg.Engine.SilenceRemaining(c.cfg.Leases.FenceIn(cl.Name, 0), silent); left > 0 {
			c.nextExpiry = min(c.nextExpiry, c.uptime()+left)
		}
		youngest = min(youngest, silent)
		sight := c.cfg.Vantages.Sight(cl.Name)
		f.Clusters = append(f.Clusters, failover.Cluster{Name: cl.Name, Region: cl.Spec.Region, Center: cl.Spec.Center,
			AgentAddress: c.agentAddress(cl, sight), HasAgentAddress: len(cl.AgentAddresses()) > 0, GivesPledges: c.givesPledges(sight),
			SupportsQuorum: sight.Quorums && c.cfg.HubQuorums != nil && c.cfg.HubQuorums(), Hold: hold(cl.Spec.Hold, now)})
		f.Sightings[cl.Name] = failover.Sighting{LeaseOver: over && silent >= c.cfg.Engine.MinSilence, Silent: silent, Lapsed: c.cfg.Leases.Lapsed(cl.Name),
			HeardBy: sight.HeardBy, Unobservable: sight.Unobservable, Stable: sight.Stable, StoredHeartbeat: storedHeartbeat(cl)}
	}
	c.next = min(c.next, c.nextExpiry)
	f.AfterOutage = c.outage(youngest)
	return f
}

func storedHeartbeat(cl *v1alpha1.Cluster) (last time.Time) {
	for _, v := range cl.Status.Vantages {
		if v.LastHeard.After(last) {
			last = v.LastHeard.Time
		}
	}
	return last
}

// agentAddress returns the address at which an agent answers other agents, once every hub member and agent
// replica supports pledges. The Cluster may contain the address earlier. An offer is never withdrawn, so
// no component may be downgraded afterwards.
func (c *Controller) agentAddress(cl *v1alpha1.Cluster, sight Sight) string {
	if !c.givesPledges(sight) {
		return ""
	}
	return cl.Spec.AgentAddress
}

func (c *Controller) givesPledges(sight Sight) bool { return sight.Pledges && c.cfg.HubPledges() }

func agentProbes(clusters []*v1alpha1.Cluster) map[failover.AgentPair]bool {
	probes := map[failover.AgentPair]bool{}
	for _, cl := range clusters {
		if cl.Status.Agent == nil {
			continue
		}
		for _, peer := range cl.Status.Agent.Peers {
			probes[failover.AgentPair{From: cl.Name, To: peer.Cluster}] = peer.Error == ""
		}
	}
	return probes
}

// hold returns the reason of a user's current hold on a cluster, or an empty string.
func hold(h *v1alpha1.ClusterHold, now time.Time) string {
	if !h.Holds(now) {
		return ""
	}
	why := h.Reason
	if why == "" {
		why = "no reason was given"
	}
	if h.Until != nil {
		why += ", until " + h.Until.UTC().Format(time.RFC3339)
	}
	return why
}

// outage decides once per term whether the term follows an outage of the hub.
func (c *Controller) outage(youngest time.Duration) bool {
	if c.afterOutage == nil {
		c.afterOutage = new(c.cfg.Engine.AfterOutage(youngest, c.cfg.Leases.Steady()))
	}
	return *c.afterOutage
}

func (c *Controller) observed() map[failover.Copy]failover.Observed {
	reports := c.cfg.Observations.Reports()
	out := make(map[failover.Copy]failover.Observed, len(reports))
	suspensions := map[string]int32{}
	for _, r := range reports {
		suspensions[r.Cluster] += r.Dataset.GetSuspensions()
		name := types.NamespacedName{Namespace: r.Dataset.GetDataset().GetNamespace(), Name: r.Dataset.GetDataset().GetName()}
		o := fromWire(r.Dataset, r.Age)
		o.Held, o.Runs, o.SinceReceived = r.Held, r.Runs, r.SinceReceived
		out[failover.Copy{Dataset: name, Cluster: r.Cluster}] = o
	}
	for cluster, count := range suspensions {
		c.metrics.suspensions.WithLabelValues(cluster).Set(float64(count))
	}
	return out
}

func fromWire(d *agentv1.DatasetObservation, age time.Duration) failover.Observed {
	o := failover.Observed{Role: roles[d.GetRole()], State: v1alpha1.MemberState(d.GetState()), Epoch: d.GetEpoch(),
		Position: d.GetPosition(), PositionBytes: d.GetPositionBytes(), Timeline: d.GetTimeline(),
		LagBytes: d.LagBytes, LagSeconds: d.LagSeconds, Guarded: v1alpha1.GuardUnknown,
		Acknowledges: d.GetAcknowledges(), Streaming: d.GetStreaming(), CaughtUp: d.GetCaughtUp(), Message: d.GetMessage(), Age: age,
		Copy: v1alpha1.CopyState(d.GetCopy()), ClientsAwait: d.GetClientsAwait(),
		CopyID: d.GetCopyId(), Waits: d.GetWaits(), Outdated: d.GetOutdated(), KnownSyncSet: d.GetKnownSyncSet(), KnownSyncSetVersion: d.GetKnownSyncSetVersion(),
		ReplayMillis: d.ReplayMillis, SendMillis: d.GetSendMillis()}
	o.Quorum, o.Stalled, o.SupportsQuorum = d.GetQuorum(), d.GetStalled(), d.GetSupportsQuorum()
	o.Synchronized, o.FencedPeers, o.VolumeID = d.GetSynchronized(), d.GetFencedPeers(), d.GetVolumeId()
	o.FenceCIDRs, o.NodeAddresses, o.HeldSyncSet = d.GetFenceCidrs(), d.GetNodeAddresses(), d.GetHeldSyncSet()
	o.Crashes, o.GuardSilent, o.HeldEpoch, o.GuardPledges = d.GetCrashes(), d.GetGuardSilent(), d.GetHeldEpoch(), d.GetGuardPledges()
	o.WriteLatency, o.Certificate = time.Duration(d.GetWriteMillis())*time.Millisecond, certificateFromWire(d.GetCertificate())
	o.Staging = stagingFromWire(d.GetStaging())
	if f := d.GetFault(); f != nil {
		o.Fault = failover.Fault{Reason: v1alpha1.FaultReason(f.GetReason()), Message: f.GetMessage(),
			Lasted: time.Duration(f.GetMillis()) * time.Millisecond, Epoch: f.GetEpoch(), ShortLease: f.GetShortLease()}
	}
	for _, c := range d.GetChecks() {
		o.Checks = append(o.Checks, failover.CopyCheck{Name: c.GetName(), Problem: c.GetProblem(), Advisory: c.GetAdvisory()})
	}
	if a := d.GetAnswers(); a != nil {
		o.Answers = &failover.Answers{Enforced: a.GetEnforced(), Early: a.GetEarly(), Lowered: a.GetLowered(), Reason: a.GetReason()}
	}
	if d.GetGuardKnown() {
		o.Guarded = v1alpha1.Unguarded
		if d.GetGuarded() {
			o.Guarded = v1alpha1.Guarded
		}
	}
	return o
}

func stagingFromWire(s *agentv1.RestoreStaging) *failover.Staging {
	if s == nil {
		return nil
	}
	staging := &failover.Staging{Run: types.UID(s.GetId()), DoneBytes: s.GetDoneBytes(), TotalBytes: s.GetTotalBytes(), Complete: s.GetComplete(),
		Failure: s.GetFailure(), FreeBytes: s.GetFreeBytes()}
	if s.GetLastCommitUnix() > 0 {
		staging.LastCommit = new(metav1.Unix(s.GetLastCommitUnix(), 0))
	}
	return staging
}

func certificateFromWire(c *agentv1.ServerCertificate) *v1alpha1.MemberCertificate {
	if c == nil {
		return nil
	}
	certificate := &v1alpha1.MemberCertificate{Phase: v1alpha1.TLSPhase(c.GetPhase()), Revision: c.GetRevision(), Problem: c.GetProblem()}
	if c.GetNotAfterUnix() != 0 {
		certificate.NotAfter, certificate.Trust = new(metav1.Unix(c.GetNotAfterUnix(), 0)), v1alpha1.CertificateUntrusted
	}
	if c.GetTrusted() {
		certificate.Trust = v1alpha1.CertificateTrusted
	}
	return certificate
}

var roles = map[agentv1.Role]v1alpha1.Role{
	agentv1.Role_ROLE_UNSPECIFIED: v1alpha1.RoleNone,
	agentv1.Role_ROLE_NONE:        v1alpha1.RoleNone,
	agentv1.Role_ROLE_REPLICA:     v1alpha1.RoleReplica,
	agentv1.Role_ROLE_PRIMARY:     v1alpha1.RolePrimary,
}

// isForRelease reports whether an Approval belongs to a ReleaseOrder, which the engine ignores.
func isForRelease(approval *v1alpha1.Approval) bool {
	_, ok := releaseorder.ParseResourceName(approval.Spec.Run)
	return ok
}

// namedBy returns the placements that belong to an application.
func namedBy(applications []*v1alpha1.Application, placements []*v1alpha1.Placement) []*v1alpha1.Placement {
	named := map[client.ObjectKey]bool{}
	for _, app := range applications {
		for _, name := range app.Spec.Placements {
			named[client.ObjectKey{Namespace: app.Namespace, Name: name}] = true
		}
	}
	return slices.DeleteFunc(placements, func(p *v1alpha1.Placement) bool { return !named[client.ObjectKeyFromObject(p)] })
}
