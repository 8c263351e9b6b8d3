package render

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var walLevelLine = regexp.MustCompile(`(?im)^\s*wal_level\b`)

// setDefaults fills in the fields that depend on the cell's home. It edits the manifests instead of typed objects, so
// that the API server still rejects a misspelled field.
func (c Cell) setDefaults(fleet Fleet) error {
	standby := synchronousStandby(c.Dataset, c.Home, fleet)
	dataset := c.Find(ObjectID{tripodKind("Dataset"), c.Dataset.Name})
	dataset.SetAnnotations(labels.Merge(dataset.GetAnnotations(), labels.Set{annotationIndex: strconv.Itoa(int(c.Index))}))
	for i, entry := range membersOf(dataset) {
		fields, _ := entry.(map[string]any)
		member, link := c.Dataset.Spec.Members[i], v1alpha1.LinkAsynchronous
		if member.Cluster == c.Home || member.Cluster == standby {
			link = v1alpha1.LinkSynchronous
		}
		setDefault(fields, string(link), "link")
		if !setsWALLevel(member.Parameters) {
			setDefault(fields, "logical", "parameters", "wal_level")
		}
	}
	if standby != "" && fleet.site(standby).Region != fleet.site(c.Home).Region {
		// The engine still requires an approval for any target that could lack an acknowledged write.
		setDefault(c.Find(ObjectID{tripodKind("Application"), c.Name}).Object, string(v1alpha1.FailoverAutomatic), "spec", "failover", "acrossRegions")
	}
	for _, object := range c.Objects {
		if IDOf(object).GroupKind == tripodKind("Dataset") && !moveToFront(membersOf(object), c.Home) {
			return fmt.Errorf("the template's Dataset %s has no replica in cluster %s, where cell %s should run its primary. "+
				"Add that cluster to the Dataset's spec.members",
				object.GetName(), c.Home, c.Name)
		}
	}
	return nil
}

// synchronousStandby returns the member that takes over when the home's center is lost, or is empty. It prefers a member
// that the template declares Synchronous, then one in the home's region. Ties go to the next member after the home, which
// spreads the standbys like the homes.
func synchronousStandby(d *v1alpha1.Dataset, home string, fleet Fleet) string {
	members := d.Spec.Members
	at := slices.IndexFunc(members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == home })
	candidates := slices.DeleteFunc(slices.Concat(members[at+1:], members[:at]), func(m v1alpha1.DatasetMember) bool {
		return m.Link == v1alpha1.LinkAsynchronous
	})
	for _, preferred := range []func(v1alpha1.DatasetMember) bool{
		func(m v1alpha1.DatasetMember) bool { return fleet.site(m.Cluster).Center != fleet.site(home).Center },
		func(m v1alpha1.DatasetMember) bool { return m.Link == v1alpha1.LinkSynchronous },
		func(m v1alpha1.DatasetMember) bool { return fleet.site(m.Cluster).Region == fleet.site(home).Region },
	} {
		if slices.ContainsFunc(candidates, preferred) {
			candidates = slices.DeleteFunc(candidates, func(m v1alpha1.DatasetMember) bool { return !preferred(m) })
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	return candidates[0].Cluster
}

func setsWALLevel(parameters map[string]string) bool {
	for name := range parameters {
		if strings.EqualFold(name, "wal_level") {
			return true
		}
	}
	return walLevelLine.MatchString(parameters["postgresql.conf"])
}

// membersOf returns the manifest's own spec.members, not a copy.
func membersOf(dataset *unstructured.Unstructured) []any {
	field, _, _ := unstructured.NestedFieldNoCopy(dataset.Object, "spec", "members")
	members, _ := field.([]any)
	return members
}

func moveToFront(members []any, cluster string) (found bool) {
	for i, member := range members {
		if fields, _ := member.(map[string]any); fields["cluster"] == cluster {
			copy(members[1:], members[:i])
			members[0] = member
			return true
		}
	}
	return false
}

// setDefault sets a field that is absent, null or empty. It leaves a parent of the wrong type for the API server to reject.
func setDefault(fields map[string]any, value string, path ...string) {
	name := path[0]
	if len(path) == 1 {
		if fields[name] == nil || fields[name] == "" {
			fields[name] = value
		}
		return
	}
	if fields[name] == nil {
		fields[name] = map[string]any{}
	}
	if child, ok := fields[name].(map[string]any); ok {
		setDefault(child, value, path[1:]...)
	}
}
