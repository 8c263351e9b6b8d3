package failover

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// narrator words what a dataset waits for.
type narrator struct{ *protection }

// of says how one copy stands.
func (p narrator) of(cluster string) string {
	ms := memberStatus(p.now, cluster)
	switch class := p.det.Classes[cluster]; {
	case class != Healthy:
		return cluster + " is " + orUnknown(class)
	case ms == nil:
		return cluster + " has not reported yet"
	case ms.Fault != "" && ms.Waits == "":
		f, _ := p.failures().fault(p.was, cluster)
		return cluster + " has the fault " + f.describe()
	case ms.Waits != "":
		return cluster + " " + ms.Waits
	}
	return strings.TrimSuffix(fmt.Sprintf("%s is %s: %s", cluster, ms.State, ms.Message), ": ")
}

// absentStandbys are the members of the sync set to which the primary sends no log, or a whole
// quorum to which it sends none.
func (p narrator) absentStandbys() []string {
	primary, ok := p.primary()
	if !ok || p.now.Status.Epoch != p.was.Status.Epoch {
		return nil
	}
	if quorum := p.now.Status.Quorum.Members(); len(quorum) > 0 && !slices.ContainsFunc(quorum, standbys{p.protection, primary}.streams) {
		return slices.Clone(quorum)
	}
	return slices.DeleteFunc(slices.Clone(primary.Acknowledges), func(name string) bool {
		return !inSyncSet(p.now, name) || slices.Contains(primary.Streaming, name)
	})
}

// upToDate keeps the condition that tells of a rollout, or of a copy that is not level.
func (p narrator) upToDate() {
	st := &p.now.Status
	switch i := slices.IndexFunc(st.Members, func(ms v1alpha1.DatasetMemberStatus) bool { return ms.Waits != "" }); {
	case p.rolling != "":
		p.condition(v1alpha1.ConditionUpToDate, false, "Rollout", p.rolling)
	case i >= 0:
		p.condition(v1alpha1.ConditionUpToDate, false, "CopyWaits", p.of(st.Members[i].Cluster))
	default:
		meta.RemoveStatusCondition(&st.Conditions, v1alpha1.ConditionUpToDate)
	}
}

func assessUpToDate(s *Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	for _, d := range datasets {
		if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionUpToDate); c != nil {
			setCondition(s, app, c.Type, false, c.Reason, "dataset "+d.Name+": "+c.Message)
			return
		}
	}
	meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionUpToDate)
}

func lowerProtection(d *v1alpha1.Dataset) string {
	return fmt.Sprintf(`kubectl -n %s patch dset %s --type merge -p '{"spec":{"protection":"MaxAvailability"}}'`, d.Namespace, d.Name)
}
