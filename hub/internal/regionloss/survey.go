package regionloss

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	hubstore "tripod.dev/tripod/hub/store"
)

// probeTimeout is how long a hub member, an agent or a database has to accept a connection.
const probeTimeout = time.Second

// Outage describes a lost region to the failover engine.
type Outage struct {
	Region               string
	StoppedAt, CurrentAt time.Time
	HeartbeatDelay       time.Duration
}

// survey is what this member knows about the fleet at one moment.
type survey struct {
	*Config
	Objects
	now, started time.Time
	self         hubstore.MemberInfo
	others       []otherMember
	hasLeader    bool
}

type otherMember struct {
	hubstore.MemberInfo
	// standing is nil if the member does not answer.
	standing *hubstore.Standing
}

func (s *Service) survey(ctx context.Context) (*survey, error) {
	v := &survey{Config: &s.config, started: s.started}
	v.askMembers(ctx)
	var errs [4]error
	v.Clusters, errs[0] = list[v1alpha1.Cluster](ctx, v.Config, "clusters", "")
	v.Applications, errs[1] = list[v1alpha1.Application](ctx, v.Config, "applications", "")
	v.Datasets, errs[2] = list[v1alpha1.Dataset](ctx, v.Config, "datasets", "")
	v.Policies, errs[3] = list[v1alpha1.BackupPolicy](ctx, v.Config, "backuppolicies", "")
	v.Clusters = slices.DeleteFunc(v.Clusters, func(c *v1alpha1.Cluster) bool { return fleetstate.Admission(c) != nil || !c.HasJoined() })
	v.now, v.hasLeader = time.Now(), v.Store.Leadership().Leader != ""
	return v, errors.Join(errs[:]...)
}

func (v *survey) askMembers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	members := v.Store.Membership()
	v.self.Name = members.Self()
	for _, m := range members.List() {
		if m.Name == members.Self() {
			v.self = m
		} else {
			v.others = append(v.others, otherMember{MemberInfo: m})
		}
	}
	var asked sync.WaitGroup
	for i := range v.others {
		asked.Go(func() {
			if standing, err := members.Standing(ctx, v.others[i].Name); err == nil {
				v.others[i].standing = &standing
			}
		})
	}
	asked.Wait()
}

// lastHeartbeat is zero if none has arrived since this member started.
func (v *survey) lastHeartbeat(cluster string) time.Time {
	if age, _, known := v.Observations.Contact(cluster); known {
		return time.Now().Add(-age)
	}
	return time.Time{}
}

func (v *survey) connected(cluster string) bool { return v.now.Sub(v.lastHeartbeat(cluster)) < v.TTL }

// currentAt is when this member's data was last current, or zero.
func (v *survey) currentAt() time.Time {
	if v.hasLeader {
		return v.now
	}
	return v.Store.Membership().Progress().LastContact
}

// clustersIn divides the clusters of a region.
func (v *survey) clustersIn(region string) (connected, silent []string) {
	for _, c := range v.Clusters {
		switch {
		case c.Spec.Region != region:
		case v.connected(c.Name):
			connected = append(connected, c.Name)
		default:
			silent = append(silent, c.Name)
		}
	}
	return connected, silent
}

// silentRegion returns another region that seems to be down, or is empty.
func (v *survey) silentRegion() string {
	for _, c := range v.Clusters {
		if connected, silent := v.clustersIn(c.Spec.Region); c.Spec.Region != v.self.Region && len(silent) > 0 && (len(connected) == 0 || !v.hasLeader) {
			return c.Spec.Region
		}
	}
	return ""
}

// resolve returns the name of a region in the letter case of its clusters.
func (v *survey) resolve(region string) (string, error) {
	var regions []string
	for _, c := range v.Clusters {
		regions = append(regions, c.Spec.Region)
	}
	if i := slices.IndexFunc(regions, func(r string) bool { return strings.EqualFold(r, region) }); i >= 0 && !slices.Contains(regions, region) {
		return regions[i], nil
	} else if i >= 0 {
		return region, nil
	}
	slices.Sort(regions)
	return "", status.Errorf(codes.NotFound, "no cluster is in region %q. The regions are %s", region, strings.Join(slices.Compact(regions), ", "))
}

// contact returns when the clusters were last known to run, and the time by which they had fallen silent.
func (v *survey) contact(clusters []string) (last, silent time.Time) {
	for _, cluster := range clusters {
		last = later(last, v.lastHeartbeat(cluster))
	}
	if !last.IsZero() {
		if silent = last.Add(v.Tick); !v.hasLeader {
			silent = later(silent, v.currentAt())
		}
		return last, silent
	}
	for _, d := range v.Datasets { // this member has restarted since
		for _, m := range d.Status.Members {
			if slices.Contains(clusters, m.Cluster) && m.ObservedAt.Time.Before(v.started) {
				last = later(last, m.ObservedAt.Time)
			}
		}
	}
	return last, v.started
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// statement returns the facts of a statement. A zero stoppedAt stands for the time at which the region fell silent.
func (v *survey) statement(region string, stoppedAt time.Time) *v1alpha1.RegionLoss {
	loss := &v1alpha1.RegionLoss{Region: region, Hub: fmt.Sprintf("%x", v.Store.Membership().ClusterID()), Incarnation: int64(v.Store.Incarnation()),
		Member: v.self.Name, DeclaredAt: metav1.NewMicroTime(v.now), ExpiresAt: metav1.NewMicroTime(v.now.Add(validity))}
	for _, m := range v.others {
		if !v.hasLeader {
			loss.ExcludedMembers = append(loss.ExcludedMembers, v1alpha1.HubMember{Name: m.Name, Region: m.Region, Center: m.Center, Address: m.Address})
		}
	}
	connected, silent := v.clustersIn(region)
	loss.StoppedClusters = silent
	if len(silent) == 0 { // the status of a healthy region shows what it would lose now
		silent = connected
	}
	last, silentAt := v.contact(silent)
	if !last.IsZero() {
		loss.LastContact = new(metav1.NewMicroTime(last))
	}
	loss.StoppedAt = metav1.NewMicroTime(cmp.Or(stoppedAt, silentAt))
	outage := Outage{Region: region, StoppedAt: loss.StoppedAt.Time, CurrentAt: v.currentAt(), HeartbeatDelay: v.Tick}
	for _, cluster := range silent {
		_, gap, _ := v.Observations.Contact(cluster)
		outage.HeartbeatDelay = max(outage.HeartbeatDelay, min(gap, v.TTL))
	}
	loss.Datasets = v.Losses(&v.Objects, outage)
	return loss
}
