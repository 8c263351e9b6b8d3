package v1alpha1

import (
	"maps"
	"testing"
)

func TestAClassIsMappedThroughTheClassOfTheFleet(t *testing.T) {
	north := StorageClasses{{Name: "fast", Local: "ceph-ssd"}, {Name: "bulk", Local: "ceph-hdd"}}
	south := StorageClasses{{Name: "fast", Local: "standard"}, {Name: "bulk", Local: "standard"}}
	for name, c := range map[string]struct {
		from, to    StorageClasses
		class, want string
	}{
		"both clusters map it":                  {north, south, "ceph-hdd", "standard"},
		"the first of two purposes counts":      {south, north, "standard", "ceph-ssd"},
		"the source uses the name of the fleet": {nil, north, "fast", "ceph-ssd"},
		"the target uses the name of the fleet": {north, nil, "ceph-ssd", "fast"},
		"nobody maps it":                        {north, south, "nfs", "nfs"},
	} {
		if got := c.to.From(c.from, c.class); got != c.want {
			t.Errorf("%s: %s becomes %s, want %s", name, c.class, got, c.want)
		}
	}
	want := map[string]string{"ceph-ssd": "standard", "ceph-hdd": "standard", "fast": "standard", "bulk": "standard"}
	if got := south.Changes(north); !maps.Equal(got, want) {
		t.Errorf("changes are %v, want %v", got, want)
	}
}

func TestClassesAreRenamedInClaimTemplatesButNotWhereNoneIsAskedFor(t *testing.T) {
	fast, none := map[string]any{"storageClassName": "fast"}, map[string]any{"storageClassName": ""}
	set := map[string]any{"spec": map[string]any{"volumeClaimTemplates": []any{map[string]any{"spec": fast}, map[string]any{"spec": none}}}}
	changed := RenameStorageClasses(set, func(string) string { return "ceph-ssd" })
	if !changed || fast["storageClassName"] != "ceph-ssd" || none["storageClassName"] != "" {
		t.Errorf("changed is %t, and the object %v", changed, set)
	}
}
