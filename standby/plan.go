package standby

import (
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

// FieldManager writes the objects. Their fields are handed back to Write.Managers afterwards.
const FieldManager = "tripod-standby"

// Act is what a Write does.
type Act string

// Acts, in the order in which they are done in a cluster.
const (
	// Stop and Start change a workload's replicas, and put the present epoch on any object.
	Stop  Act = "stop"
	Bury  Act = "bury"
	Start Act = "start"
	Copy  Act = "copy"
)

var acts = []Act{Stop, Bury, Start, Copy}

// Write is one change in a cluster. It must fail unless the cluster still holds Live, in that
// version; without Live it must fail if there is an object.
type Write struct {
	Act  Act
	Key  Key
	Live *unstructured.Unstructured
	// Wanted is the Content to have; nil for Bury.
	Wanted *unstructured.Unstructured
	// Managers are to own the fields, so that Helm and Argo CD meet no conflict where the application runs next.
	Managers []metav1.ManagedFieldsEntry
}

// Work is what is to be done in one cluster, and how the cluster stands.
type Work struct {
	Writes []Write
	// buried are the objects whose tombstones the cluster has followed.
	buried  []Key
	objects int
	// findings are by check, and rivals by object.
	findings findings
	rivals   map[Key]string
}

// Plan is the work in each cluster by the committed status. An application whose objects carry
// a later epoch is given none: its status is out of date.
func Plan(w World) map[string]*Work {
	s, works := newSurvey(w), map[string]*Work{}
	newest, _ := newestMark(w)
	if s.status.Active == "" || newest.epoch >= s.mark.epoch && newest != s.mark {
		return works
	}
	for _, cluster := range w.App.Spec.Standby.ClusterNames() {
		p := planner{tenancy: s.tenancyOf(cluster), Work: &Work{findings: findings{}, rivals: map[Key]string{}}, busy: map[Key]bool{}}
		works[cluster] = p.Work
		switch {
		case p.all == nil:
			p.findings.add(checkObjects, w.Sites[cluster].Unseen)
		case cluster == s.status.Active:
			p.bury()
			p.start()
		default:
			p.bury()
			p.stop()
			p.follow()
		}
		slices.SortStableFunc(p.Writes, p.inOrder)
	}
	return works
}

// planner makes the Work of one cluster.
type planner struct {
	tenancy
	*Work
	// busy are the objects that get no further write in this plan.
	busy map[Key]bool
}

func (p planner) inOrder(a, b Write) int {
	if a.Act != b.Act {
		return slices.Index(acts, a.Act) - slices.Index(acts, b.Act)
	}
	return slices.Index(p.selection.resources, a.Key.Resource) - slices.Index(p.selection.resources, b.Key.Resource)
}

func (p planner) write(act Act, key Key, wanted, managedAs *unstructured.Unstructured) {
	w := Write{Act: act, Key: key, Live: p.all[key], Wanted: wanted}
	if managedAs != nil {
		w.Managers = slices.DeleteFunc(managedAs.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
			return entry.Manager == FieldManager || entry.Subresource == "status"
		})
	}
	p.Writes, p.busy[key] = append(p.Writes, w), true
	if why := p.Sites[p.cluster].Refused[key]; why != "" {
		verb := string(act)
		if act == Bury {
			verb = "delete"
		}
		p.findings.add(checkObjects, fmt.Sprintf("the hub cannot %s %s: %s", verb, key, why))
	}
}

// bury follows the tombstones. An object that the source has again is copied anew afterwards,
// because fields that cannot be changed may differ.
func (p planner) bury() {
	for _, t := range p.status.Tombstones {
		if !slices.Contains(t.Clusters, p.cluster) {
			continue
		}
		key, live := keyOf(t), p.all[keyOf(t)]
		madeSince := p.cluster == p.status.Active && live != nil && (markOf(live).app == "" || markOf(live) == p.mark)
		switch {
		case madeSince || !p.buries(key):
			p.buried = append(p.buried, key)
		case live.GetDeletionTimestamp() == nil:
			p.write(Bury, key, nil, nil)
		default:
			p.busy[key] = true
		}
	}
}

// awaitsBurial is true for an object that must not be copied before a tombstone has been followed.
func (p planner) awaitsBurial(key Key) bool {
	return slices.ContainsFunc(p.status.Tombstones, func(t v1alpha1.StandbyTombstone) bool {
		return keyOf(t) == key && (slices.Contains(t.Clusters, p.cluster) || slices.Contains(t.Clusters, p.status.Active))
	})
}

// start makes the copies in the active cluster its originals. Objects that never were copies are not touched.
func (p planner) start() {
	p.objects, p.rivals = len(p.source), p.yielded
	for _, key := range p.source.keys() {
		live := p.source[key]
		if m := markOf(live); m.app != "" && !p.busy[key] {
			if wanted := Content(live); halt.Release(wanted, Holder) || m != p.mark || awaitsManagers(live, live) {
				p.mark.put(wanted)
				p.write(Start, key, wanted, live)
			}
		}
		if why := notRunning(key, live); why != "" {
			p.findings.add(checkRunning, why)
		}
	}
}

// notRunning says what a workload lacks, or is empty.
func notRunning(key Key, o *unstructured.Unstructured) string {
	number := func(path ...string) int64 {
		n, _, _ := unstructured.NestedInt64(o.Object, path...)
		return n
	}
	counted := o.GroupVersionKind().Group == "apps"
	switch holders := halt.Holders(o); {
	case len(holders) > 0 && holders[0] == Holder:
		return fmt.Sprintf("workload %s was stopped while this cluster was a standby, and the hub has not started it yet", key)
	case len(holders) > 0:
		return fmt.Sprintf("workload %s is kept stopped by %s", key, holders[0])
	case counted && number("status", "observedGeneration") < o.GetGeneration(),
		counted && number("status", "availableReplicas") < number("spec", "replicas"),
		counted && number("status", "numberAvailable") < number("status", "desiredNumberScheduled"):
		return fmt.Sprintf("workload %s is not available yet", key)
	}
	return ""
}

// stop stops what runs in a cluster that is not active. It needs nothing of the source, and no
// refusal of a copy can hold it up.
func (p planner) stop() {
	for _, key := range p.all.keys() {
		live := p.all[key]
		if p.picked[key] == nil && p.source[key] == nil || !p.ours(key, live) {
			continue
		}
		p.objects++
		if p.busy[key] || !halt.Workload(live) {
			continue
		}
		if wanted := Content(live); halt.Stop(wanted, Holder) {
			p.mark.put(wanted)
			p.write(Stop, key, wanted, live)
			p.findings.add(checkObjects, fmt.Sprintf("the hub is stopping workload %s, because this cluster is a standby", key))
		}
	}
}

// follow brings the copies level with the source, and names what else the cluster holds or lacks.
func (p planner) follow() {
	if p.source == nil {
		return
	}
	words := dictionaryOf(p.World, p.status.Active, p.cluster)
	for _, key := range p.source.keys() {
		wanted := copyOf(key, p.source[key], p.all[key], words)
		p.mark.put(wanted)
		p.inspect(key, wanted)
		if !p.busy[key] && !p.awaitsBurial(key) && p.source[key].GetDeletionTimestamp() == nil {
			p.copy(key, wanted)
		}
	}
	for _, key := range p.picked.keys() {
		if p.source[key] == nil && p.yielded[key] == "" && !p.busy[key] && p.ours(key, p.all[key]) && !provided(p.Sites[p.status.Active].Objects[key]) {
			p.findings.add(checkLeftovers,
				fmt.Sprintf("object %s exists in this standby cluster, but is not part of the application in the active cluster %s. "+
					"A failover would add the object to the application. If you do not want that, delete the object", key, p.status.Active))
		}
	}
}

func (p planner) copy(key Key, wanted *unstructured.Unstructured) {
	source, live := p.source[key], p.all[key]
	if live != nil && (local(live) || provided(live) || key.Resource == claims) || slices.Contains(p.Sites[p.cluster].Unserved, key.Resource) {
		return
	}
	if release := releaseRecorded(source); release != "" && p.hasOwnRecords(release) {
		p.findings.add(checkLeftovers, fmt.Sprintf("this standby cluster has a Helm release %s of its own, "+
			"so the release history from the active cluster is not copied", release))
		return
	}
	if facts := p.facts(key); ownership.Decide(ownership.Place, facts).Act == ownership.Refuse {
		p.refuse(key, facts)
		return
	}
	if p.Admit != nil {
		if err := p.Admit(wanted); err != nil {
			p.findings.add(checkObjects, err.Error())
			return
		}
	}
	if live == nil {
		p.findings.add(checkObjects, fmt.Sprintf("object %s is not copied to this standby cluster yet", key))
	}
	if live == nil || !reflect.DeepEqual(Content(live), wanted) || awaitsManagers(live, source) {
		p.write(Copy, key, wanted, source)
	}
}

// awaitsManagers is true for a copy whose fields have not been handed to the source's managers.
func awaitsManagers(live, source *unstructured.Unstructured) bool {
	byHub := func(entry map[string]any) bool { return entry["manager"] == FieldManager }
	byOthers := func(entry map[string]any) bool { return !byHub(entry) && entry["subresource"] != "status" }
	return slices.ContainsFunc(list(live.Object, "metadata", "managedFields"), byHub) &&
		slices.ContainsFunc(list(source.Object, "metadata", "managedFields"), byOthers)
}

func (p planner) refuse(key Key, facts *ownership.Facts) {
	label := fmt.Sprintf("`kubectl -n %s label %s", p.App.Namespace, key)
	remedy := fmt.Sprintf("To keep the existing object, run %s %s=true` in that cluster", label, v1alpha1.LabelLocal)
	if !facts.Reserved {
		remedy += fmt.Sprintf(". To replace it, run %s %s=true`", label, v1alpha1.LabelAdopt)
	}
	if other := markOf(p.all[key]).app; p.isRival(other) {
		p.rivals[key] = other
	}
	p.findings.add(checkObjects, fmt.Sprintf("object %s is not copied, because it already exists in the standby cluster (%s). %s", key, facts.Holder, remedy))
}
