package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// difference is one thing that a cluster has otherwise than the restored hub.
type difference struct {
	Cluster, Subject, Name, Hub, InCluster, Consequence string
	// Blocks the approval.
	Blocks bool
}

// adoption is a role that the clusters have gone on to since the backup.
type adoption struct {
	Dataset types.NamespacedName
	Epoch   int64
	Primary string
	SyncSet []string
}

type differences struct {
	list      []difference
	adoptions []adoption
	silent    []string
}

// difference compares what this hub holds with what the agents report to this
// member.
func (r *Review) difference(ctx context.Context) (differences, error) {
	var d differences
	if err := r.WaitSynced(ctx); err != nil {
		return d, fmt.Errorf("this hub member has just started and is still loading its state (%w). Try again shortly", err)
	}
	clusters, _, err := r.Fleet.Clusters(ctx)
	if err != nil {
		return d, fmt.Errorf("cannot read the clusters: %w", err)
	}
	for _, c := range clusters {
		applied := r.Applied(c.Name)
		if applied == nil {
			d.silent = append(d.silent, c.Name)
			continue
		}
		state := r.Desired.WholeState
		if slices.ContainsFunc(applied.GetObjects(), func(o *agentv1.AppliedObject) bool { return o.GetVersion() != 0 }) {
			state = r.Desired.State
		}
		d.list = append(d.list, objectDifferences(c.Name, state(c.Name), applied)...)
	}
	datasets, _, err := r.Fleet.Datasets(ctx)
	if err != nil {
		return d, fmt.Errorf("cannot read the datasets: %w", err)
	}
	found, adoptions := datasetDifferences(datasets, r.Observations.All())
	d.list, d.adoptions = append(d.list, found...), adoptions
	slices.SortFunc(d.list, func(a, b difference) int {
		return strings.Compare(a.Cluster+a.Subject+a.Name, b.Cluster+b.Subject+b.Name)
	})
	return d, nil
}

// objectDifferences compares what the hub would have applied with what the agent
// says that it keeps. Pure.
func objectDifferences(cluster string, wanted *agentv1.DesiredState, applied *agentv1.AppliedStatus) []difference {
	name := func(k *agentv1.ObjectKey) string {
		return strings.TrimPrefix(strings.Join([]string{k.GetKind(), k.GetNamespace(), k.GetName()}, "/"), "/")
	}
	kept := map[string]*agentv1.AppliedObject{}
	for _, o := range applied.GetObjects() {
		kept[name(o.GetKey())] = o
	}
	var out []difference
	for _, o := range wanted.GetObjects() {
		id := name(o.GetKey())
		has := kept[id]
		delete(kept, id)
		switch {
		case has == nil:
			out = append(out, difference{Cluster: cluster, Subject: "Object", Name: id, Hub: "assigned to this cluster", InCluster: "not applied yet",
				Consequence: "the object will be applied, unless the cluster already has an unmanaged object of that name"})
		case has.GetRevision() != o.GetRevision() || has.GetContent() != o.GetContent():
			out = append(out, difference{Cluster: cluster, Subject: "Object", Name: id,
				Hub: fmt.Sprintf("revision %d", max(o.GetRevision(), o.GetVersion())), InCluster: fmt.Sprintf("revision %d", max(has.GetRevision(), has.GetVersion())),
				Consequence: "the object will be reverted to the version in the backup"})
		}
	}
	for _, b := range wanted.GetBurials() {
		if id := name(b.GetKey()); kept[id] != nil {
			delete(kept, id)
			out = append(out, difference{Cluster: cluster, Subject: "Object", Name: id, Hub: "marked for deletion", InCluster: "applied",
				Consequence: "the object will be DELETED; to keep it, first delete the hub's deletion record " + b.GetTombstone() +
					" with kubectl delete tombstones.tripod.dev"})
		}
	}
	for id := range kept {
		out = append(out, difference{Cluster: cluster, Subject: "Object", Name: id, Hub: "unknown", InCluster: "applied",
			Consequence: "the object stays in the cluster, unmanaged. To manage the object again, apply it to the hub and select it in a Placement"})
	}
	return out
}

// datasetDifferences compares the epochs that the hub holds with those that the
// copies act on. Guards refuse an older epoch, so a hub that did not take over
// the newer one could neither keep the primary alive nor move it. A primary has
// stopped by the time a hub was restored, because nobody renewed its lease: what
// counts is the epoch that it held last. Pure.
func datasetDifferences(datasets []*v1alpha1.Dataset, observed map[fleetstate.CopyKey]fleetstate.Observation) ([]difference, []adoption) {
	var out []difference
	var adoptions []adoption
	for _, d := range datasets {
		key := types.NamespacedName{Namespace: d.Namespace, Name: d.Name}
		newest := adoption{Dataset: key, Epoch: d.Status.Epoch}
		for _, m := range d.Spec.Members {
			seen, ok := observed[fleetstate.CopyKey{Dataset: key, Cluster: m.Cluster}]
			if !ok {
				continue
			}
			if seen.GetEpoch() > newest.Epoch {
				newest = adoption{Dataset: key, Epoch: seen.GetEpoch()}
			}
			if seen.GetHeldEpoch() == newest.Epoch {
				newest.Primary = m.Cluster
				newest.SyncSet = append([]string{m.Cluster}, seen.GetHeldSyncSet()...)
			}
		}
		if newest.Epoch == d.Status.Epoch {
			continue
		}
		found := difference{
			Subject: "Dataset", Name: key.String(), Cluster: newest.Primary,
			Hub:         fmt.Sprintf("failover epoch %d, primary %s", d.Status.Epoch, d.Status.Primary),
			InCluster:   fmt.Sprintf("failover epoch %d, primary %s", newest.Epoch, newest.Primary),
			Consequence: "the backup is out of date, so the hub will adopt the primary and synchronous standbys that the clusters report",
		}
		if newest.Primary == "" {
			found.Cluster, found.Blocks = "-", true
			found.InCluster = fmt.Sprintf("failover epoch %d, primary unknown (its cluster is not reporting)", newest.Epoch)
			found.Consequence = "the restore cannot be approved until the cluster that runs the primary reports to the hub. Bring that cluster back"
		} else {
			adoptions = append(adoptions, newest)
		}
		out = append(out, found)
	}
	return out, adoptions
}

// adopt commits what the clusters have gone on to.
func (r *Review) adopt(ctx context.Context, adoptions []adoption) error {
	for _, a := range adoptions {
		var d v1alpha1.Dataset
		if err := r.Client.Get(ctx, a.Dataset, &d); err != nil {
			return fmt.Errorf("cannot adopt the primary and standbys that the clusters report for dataset %s: %w", a.Dataset, err)
		}
		if d.Status.Epoch >= a.Epoch {
			continue
		}
		d.Status.Epoch, d.Status.Primary, d.Status.Phase = a.Epoch, a.Primary, v1alpha1.DatasetSteady
		d.Status.SyncSet, d.Status.SyncTarget, d.Status.Quorum = a.SyncSet, without(a.SyncSet, a.Primary), nil
		d.Status.PreviousPrimary, d.Status.Run, d.Status.RunUID, d.Status.FenceProof = "", "", "", ""
		d.Status.LastLoss = &v1alpha1.LossyEpoch{Epoch: a.Epoch, At: metav1.Now()} // The backup does not say how the epoch began.
		d.Status.SyncGeneration++
		if err := r.Client.Status().Update(ctx, &d); err != nil {
			return fmt.Errorf("cannot adopt the primary and standbys that the clusters report for dataset %s: %w", a.Dataset, err)
		}
		r.Log.Warn("the restored hub adopted a dataset's current primary and standbys from the clusters, because the backup was outdated",
			"dataset", a.Dataset.String(), "epoch", a.Epoch, "primary", a.Primary)
	}
	return nil
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}
