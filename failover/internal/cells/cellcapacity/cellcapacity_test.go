package cellcapacity

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// fixture has the centers n1 and n2 in one region and s1 in another. Each has one cluster with 3 free CPUs.
type fixture struct {
	snapshot.Snapshot
	detection detection.Detection
	keySpace  v1alpha1.KeySpace
}

func newFixture() *fixture {
	f := &fixture{detection: detection.Detection{Classes: map[string]detection.Class{}}}
	f.Kubernetes = map[string]*v1alpha1.KubernetesStatus{}
	for _, name := range []string{"n1", "n2", "s1"} {
		f.Fleet.Clusters = append(f.Fleet.Clusters, detection.Cluster{Name: name, Center: name, Region: name[:1]})
		f.detection.Classes[name] = detection.Healthy
		f.Kubernetes[name] = &v1alpha1.KubernetesStatus{Allocatable: v1alpha1.Resources{CPU: resource.MustParse("3")}}
	}
	f.addCell("a", "n1", "n2")
	f.addCell("b", "n2", "n1")
	return f
}

// addCell adds a Ready cell whose workloads need 2 CPUs in the cluster that takes over.
func (f *fixture) addCell(name, primary, standby string) {
	object, names := metav1.ObjectMeta{Name: name}, []string{name}
	f.keySpace.Spec.Cells = append(f.keySpace.Spec.Cells, v1alpha1.Cell{Name: name})
	f.Applications = append(f.Applications, &v1alpha1.Application{ObjectMeta: object,
		Spec:   v1alpha1.ApplicationSpec{Datasets: names, Placements: names, Services: names},
		Status: v1alpha1.ApplicationStatus{Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}}}})
	f.Datasets = append(f.Datasets, &v1alpha1.Dataset{ObjectMeta: object,
		Spec:   v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: primary}, {Cluster: standby}}},
		Status: v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: primary, SyncSet: []string{primary, standby}}})
	f.Placements = append(f.Placements, &v1alpha1.Placement{ObjectMeta: object, Spec: v1alpha1.PlacementSpec{WhenLost: v1alpha1.WhenLostMove},
		Status: v1alpha1.PlacementStatus{Needs: &v1alpha1.PlacementNeeds{
			Shares: []v1alpha1.ShareRequests{{Cluster: primary, Requests: v1alpha1.Resources{CPU: resource.MustParse("2")}}}}}})
}

func TestAssess(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*fixture)
		// want has the condition's reason, and then the checks that have a message.
		want []string
	}{
		"a cell commits across regions":        {func(f *fixture) { f.addCell("c", "s1", "n1") }, []string{"TargetReady", "CommitLatency c Passed"}},
		"two cells fit alone but not together": {func(f *fixture) { f.addCell("c", "n1", "n2") }, []string{"InsufficientCapacity", "Capacity n1 Failed"}},
		"a standby is lost":                    {func(f *fixture) { f.detection.Classes["n2"] = detection.Lost }, []string{"NoTargetReady", "Failover n1 Failed"}},
		"a cell is not Ready":                  {func(f *fixture) { f.Applications[1].Status.Conditions = nil }, []string{"NoTargetReady", "Failover n2 Failed"}},
		"a cell does not exist":                {func(f *fixture) { f.Applications = f.Applications[:1] }, []string{"NoTargetReady", "Failover b Failed"}},
		"one center runs all primaries":        {func(f *fixture) { f.Datasets[1].Status.Primary = "n1" }, []string{"TargetReady", "Spread n1 Warning"}},
		"a cell without slots does not count": {func(f *fixture) {
			f.Applications, f.keySpace.Status.Ranges = f.Applications[:1], []v1alpha1.SlotRange{{Cell: "a"}}
		}, []string{"TargetReady"}},
		"a Global cell lacks an endpoint and a replica": {func(f *fixture) {
			f.addCell("c", "s1", "n1")
			f.keySpace.Spec.Cells[0].Role = v1alpha1.CellGlobal
			f.Services = []*v1alpha1.GlobalService{{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: v1alpha1.GlobalServiceSpec{
				ClusterServices: []v1alpha1.ClusterService{{Role: v1alpha1.ServiceRead}}, Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "n1"}, {Cluster: "s1"}}}}}
		}, []string{"TargetReady", "CommitLatency c Passed", "LocalReads n2 Warning", "LocalReads s1 Warning"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture()
			test.change(f)
			Assess(&f.Snapshot, f.detection, &f.keySpace)
			got := []string{f.keySpace.Status.Conditions[0].Reason}
			for _, check := range f.keySpace.Status.Preflight {
				if check.Message != "" {
					got = append(got, fmt.Sprintf("%s %s %s", check.Check, check.Target, check.Result))
				}
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
