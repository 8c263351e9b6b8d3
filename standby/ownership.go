package standby

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

// survey is a World with what every cluster's plan asks of it.
type survey struct {
	World
	status    v1alpha1.StandbyStatus
	mark      mark
	selection Selection
	// source are the application's objects in the active cluster; nil while that is not seen.
	source Holdings
	// yielded are the picked objects there that another application has, with its name.
	yielded map[Key]string
}

func newSurvey(w World) *survey {
	s := &survey{World: w, status: statusOf(w.App), selection: SelectionOf(w.App, w.Datasets), yielded: map[Key]string{}}
	s.mark = mark{w.App.Name, s.status.Epoch, s.status.Active}
	all := w.Sites[s.status.Active].Objects
	if all == nil {
		return s
	}
	s.source = s.selection.in(all)
	for key, o := range s.source {
		if m := markOf(o); m.app != "" && m.app != w.App.Name && m.active != s.status.Active {
			s.yielded[key] = m.app // a copy of what runs elsewhere
		}
	}
	for _, rival := range w.Rivals {
		if !older(rival, w.App) || !ranIn(rival, s.status.Active) {
			continue
		}
		for key, o := range SelectionOf(rival, nil).in(all) {
			// An object that we have moved away from the rival's active cluster stays ours.
			if moved := markOf(o).app == w.App.Name && statusOf(rival).Active != s.status.Active; s.source[key] != nil && !moved {
				s.yielded[key] = rival.Name
			}
		}
	}
	for key := range s.yielded {
		delete(s.source, key)
	}
	return s
}

// tenancy says whose the objects of one cluster are.
type tenancy struct {
	*survey
	cluster string
	all     Holdings
	// picked are what the application's spec picks there, and contested what another one's does.
	picked, contested Holdings
}

func (s *survey) tenancyOf(cluster string) tenancy {
	t := tenancy{survey: s, cluster: cluster, all: s.Sites[cluster].Objects, contested: Holdings{}}
	t.picked = s.selection.in(t.all)
	for _, rival := range s.Rivals {
		if ranIn(rival, cluster) {
			for key, o := range SelectionOf(rival, nil).in(t.all) {
				t.contested[key] = o
			}
		}
	}
	return t
}

// ours is true for the copies that the hub has written, and for the originals in a cluster where
// the application has run. The copy of another application changes hands only if both flow one way.
func (t tenancy) ours(key Key, live *unstructured.Unstructured) bool {
	switch m := markOf(live); {
	case !portable(key, live) || t.selection.ofDataset(key, live):
		return false
	case m.app == t.App.Name:
		return true
	case m.app != "":
		return m.active == t.status.Active && t.source[key] != nil
	}
	return slices.Contains(t.status.Former, t.cluster) && t.picked[key] != nil && (t.contested[key] == nil || t.source[key] != nil)
}

// facts puts an object before the model that judges placed objects, too; nil if there is no object.
func (t tenancy) facts(key Key) *ownership.Facts {
	live := t.all[key]
	if live == nil {
		return nil
	}
	f := ownership.Read(live, "")
	f.Earlier, f.Fleet = false, ownership.FleetUnknown
	switch other := markOf(live).app; {
	case t.ours(key, live):
		f.Written, f.ManagedBy = true, v1alpha1.ManagedByTripod
		if f.Permit != ownership.PermitNobody {
			f.ManagedBy = v1alpha1.ManagedByAdopted
		}
	case placed(live):
		f.Written, f.Reserved, f.Holder = false, true, fmt.Sprintf("placement %s manages it", live.GetAnnotations()[v1alpha1.AnnotationPlacement])
	case other != "":
		f.Written, f.Reserved, f.Holder = false, t.isRival(other), fmt.Sprintf("application %s owns it", other)
	default:
		f.Written, f.Reserved = false, !portable(key, live)
	}
	return f
}

func (t tenancy) isRival(name string) bool {
	return slices.ContainsFunc(t.Rivals, func(rival *v1alpha1.Application) bool { return rival.Name == name })
}

// buries says whether a tombstone deletes an object. One that would take claims along stays.
func (t tenancy) buries(key Key) bool {
	f := t.facts(key)
	if f == nil {
		return false
	}
	owns := func(r metav1.OwnerReference) bool { return r.UID == t.all[key].GetUID() }
	for other, o := range t.all {
		if other.Resource == claims && slices.ContainsFunc(o.GetOwnerReferences(), owns) {
			f.Claims = append(f.Claims, other.Name)
		}
	}
	return ownership.Decide(ownership.Bury, f).Act == ownership.Delete
}

// hasOwnRecords is true for a cluster with a Helm release of that name that is not the
// application's. Records from elsewhere would become a part of its history.
func (t tenancy) hasOwnRecords(release string) bool {
	for key, o := range t.all {
		if key.Resource == secrets && releaseRecorded(o) == release && !t.ours(key, o) {
			return true
		}
	}
	return false
}
