package traffic

import (
	"reflect"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestALostClusterChangesOnlyTheRoutesThatUsedIt(t *testing.T) {
	with := func(site v1alpha1.RouteSite) *v1alpha1.GlobalService {
		site.Cluster = "north-2"
		return forAgents(&v1alpha1.GlobalService{Status: v1alpha1.GlobalServiceStatus{Active: []string{"north-1"}, Sites: []v1alpha1.RouteSite{site}}})
	}
	lost := with(v1alpha1.RouteSite{Lost: true})
	if !reflect.DeepEqual(with(v1alpha1.RouteSite{}), lost) {
		t.Error("agents receive a change of a route that sent nothing to the lost cluster")
	}
	if reflect.DeepEqual(with(v1alpha1.RouteSite{Readable: true}), lost) {
		t.Error("agents do not learn that the lost cluster serves no more reads")
	}
}
