package standby

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxTombstones bounds the status. The objects of tombstones that give way are left, and reported.
const maxTombstones = 1000

// Hold is why nothing is written in any cluster for now.
type Hold struct{ Reason, Message string }

// Direct is the status with the direction that the datasets give, and with a tombstone for each
// deletion in the active cluster. Plan may be given a World only when that is committed.
func Direct(w World) (v1alpha1.StandbyStatus, *Hold) {
	var p Planner
	p.Update(w)
	return p.Direct()
}

// Direct is the function Direct for the World of the last Update.
func (p *Planner) Direct() (v1alpha1.StandbyStatus, *Hold) {
	w := p.survey.World
	committed := statusOf(w.App)
	next := *committed.DeepCopy()
	primary, hold := primaryOf(w)
	if hold != nil {
		return next, hold
	}
	newest, cluster := p.newestMark()
	switch {
	case next.Active == "":
		next.Active, next.Epoch = primary, 1
	case next.Active != primary: // a move outranks all that clusters hold
		next.Former = append(slices.DeleteFunc(next.Former, func(name string) bool { return name == primary }), next.Active)
		next.Active, next.Epoch, next.Checkpoints, next.Clusters = primary, max(next.Epoch, newest.epoch)+1, nil, nil
		return next, nil
	}
	overtaken := newest.epoch >= next.Epoch && newest.active != next.Active
	if overtaken && w.Sites[newest.active].declaredLost() && !w.Sites[next.Active].declaredLost() {
		// The region was only cut off, and its hub moved the application. The operators' declaration outranks that move.
		witness(w, p.survey.selection, &next)
		if next.Epoch = newest.epoch + 1; !slices.Contains(next.Former, newest.active) {
			next.Former = append(next.Former, newest.active)
		}
		return next, nil
	}
	if overtaken {
		next.Clusters = nil // what was found before must not hold up the remedy
		where := fmt.Sprintf("%s in cluster %s", slices.MinFunc(p.inventories[cluster].marks[newest].UnsortedList(), compareKeys), cluster)
		return next, &Hold{"Overtaken", fmt.Sprintf(
			"copying to standby clusters is paused, because the source cluster %s may have outdated objects. The application last ran in cluster %s, "+
				"according to %s. To use the newer objects: tripodctl switchover %s/%s --to %[2]s",
			next.Active, newest.active, where, w.App.Namespace, w.App.Name)}
	}
	next.Epoch = max(next.Epoch, newest.epoch)
	witness(w, p.survey.selection, &next)
	return next, nil
}

// primaryOf is the cluster in which all datasets have their primary.
func primaryOf(w World) (string, *Hold) {
	if _, err := metav1.LabelSelectorAsSelector(&w.App.Spec.Standby.Selector); err != nil {
		return "", &Hold{"Invalid", "spec.standby.selector is invalid: " + err.Error()}
	}
	primary := ""
	for _, name := range w.App.DatasetNames() {
		i := slices.IndexFunc(w.Datasets, func(d *v1alpha1.Dataset) bool { return d.Name == name })
		if i < 0 {
			return "", &Hold{"NoPrimary", fmt.Sprintf("objects are not copied to standby clusters, because dataset %s does not exist yet", name)}
		}
		switch status := w.Datasets[i].Status; {
		case status.Run != "" && status.Phase != v1alpha1.DatasetSteady && status.Phase != v1alpha1.DatasetClosing:
			return "", &Hold{"Moving", fmt.Sprintf("copying to standby clusters is paused while the primary of dataset %s is moving to cluster %s. "+
				"See tripodctl run %s", name, status.Primary, status.Run)}
		case status.Phase != v1alpha1.DatasetSteady && status.Phase != v1alpha1.DatasetClosing:
			return "", &Hold{"NoPrimary", fmt.Sprintf("objects are not copied to standby clusters, because dataset %s has no primary yet. "+
				"Check the Dataset's conditions", name)}
		case primary != "" && status.Primary != primary:
			return "", &Hold{"Divided", fmt.Sprintf("copying to standby clusters is paused, "+
				"because the datasets have their primaries in cluster %s and in cluster %s. Move the primaries to one cluster",
				primary, status.Primary)}
		default:
			primary = status.Primary
		}
	}
	if !slices.Contains(w.App.Spec.Standby.ClusterNames(), primary) {
		return "", &Hold{"Invalid", fmt.Sprintf("objects are not copied to standby clusters, because the application is active in cluster %s, "+
			"which spec.standby.clusters does not list. Add that cluster to the list", primary)}
	}
	return primary, nil
}

// newestMark returns the application's mark with the highest epoch on any object, and a cluster that has it.
// Of two marks with one epoch, it returns the one that contradicts the committed direction.
func (p *Planner) newestMark() (newest mark, where string) {
	committed := p.survey.mark
	for _, cluster := range p.survey.App.Spec.Standby.ClusterNames() {
		for _, m := range slices.SortedFunc(maps.Keys(p.inventories[cluster].marks), func(a, b mark) int { return strings.Compare(a.active, b.active) }) {
			if m.app == committed.app && (m.epoch > newest.epoch || m.epoch == newest.epoch && newest.active == committed.active) {
				newest, where = m, cluster
			}
		}
	}
	return newest, where
}

// witness makes tombstones of the deletions in the active cluster. An object that is merely
// absent there makes none, and neither does the deletion of a copy that had not been started.
func witness(w World, selection Selection, next *v1alpha1.StandbyStatus) {
	site, clusters := w.Sites[next.Active], w.App.Spec.Standby.ClusterNames()
	others := slices.DeleteFunc(slices.Clone(clusters), func(name string) bool { return name == next.Active })
	for _, d := range site.Deleted {
		m, uid := markOf(d.Object), string(d.Object.GetUID())
		ours := m.app == w.App.Name && m.epoch == next.Epoch ||
			m.app == "" && (selection.picks(d.Key, d.Object) || releaseRecorded(d.Object) != "")
		if ours && !local(d.Object) && !slices.ContainsFunc(next.Tombstones, func(t v1alpha1.StandbyTombstone) bool { return t.UID == uid }) {
			next.Tombstones = slices.DeleteFunc(next.Tombstones, func(t v1alpha1.StandbyTombstone) bool { return keyOf(t) == d.Key })
			next.Tombstones = append(next.Tombstones, v1alpha1.StandbyTombstone{Resource: d.Key.Resource, Name: d.Key.Name, UID: uid, Clusters: slices.Clone(others)})
		}
	}
	next.Tombstones = next.Tombstones[max(0, len(next.Tombstones)-maxTombstones):]
	forget(next, func(_ Key, cluster string) bool { return !slices.Contains(clusters, cluster) })
	if site.Objects != nil {
		next.Checkpoints = maps.Clone(site.Checkpoints)
	}
}

// forget takes clusters out of tombstones, and drops the tombstones that no cluster is left in.
func forget(status *v1alpha1.StandbyStatus, done func(key Key, cluster string) bool) {
	for i, t := range status.Tombstones {
		status.Tombstones[i].Clusters = slices.DeleteFunc(t.Clusters, func(cluster string) bool { return done(keyOf(t), cluster) })
	}
	status.Tombstones = slices.DeleteFunc(status.Tombstones, func(t v1alpha1.StandbyTombstone) bool { return len(t.Clusters) == 0 })
}

func keyOf(t v1alpha1.StandbyTombstone) Key { return Key{t.Resource, t.Name} }
