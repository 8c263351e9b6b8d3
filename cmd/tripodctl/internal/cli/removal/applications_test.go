package removal

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// failingGet can list objects, but cannot read a single one.
type failingGet struct{ client.Client }

func (failingGet) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return apierrors.NewServiceUnavailable("the hub has no leader")
}

func TestClientsAndTheirVolumesDoNotFailOverWithoutTheDatabase(t *testing.T) {
	for claims, wantDeleted := range map[string]bool{"data": true, "": false} {
		other := &v1alpha1.Dataset{ObjectMeta: named("pay", "other"),
			Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "a", Parameters: map[string]string{"claims": claims}}}}}
		route := &v1alpha1.GlobalService{ObjectMeta: named("pay", "web"),
			Spec: v1alpha1.GlobalServiceSpec{Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "a"}, {Cluster: "b"}}}}
		app := &v1alpha1.Application{ObjectMeta: named("pay", "ledger-db"), Spec: v1alpha1.ApplicationSpec{
			Datasets: []string{"ledger-db", "other"}, Services: []string{"web"},
			Standby: &v1alpha1.Standby{Selector: metav1.LabelSelector{MatchLabels: map[string]string{"tripod.dev/moves-with": "ledger-db"}}}}}
		app.Annotations = map[string]string{v1alpha1.AnnotationCreatedBy: "protect"}
		hub := &Hub{api: serving(other, route, app)}
		db, steps := &database{hub: &Hub{api: failingGet{hub.api}}, dataset: *ledgerDataset(), primary: "a"}, &Steps{}
		if _, err := db.affectedApplications(t.Context()); !apierrors.IsServiceUnavailable(err) {
			t.Errorf("with claims %q: a failed read of the other Dataset gives %v", claims, err)
		}
		db.hub = hub
		apps, err := db.affectedApplications(t.Context())
		refused(t, err, "")
		refused(t, db.pinRoutes(t.Context(), steps, apps), "")
		db.leaveApplications(steps, apps)
		refused(t, steps.Run(t.Context(), io.Discard, time.Minute), "")

		refused(t, reload(t, hub.api, other), "")
		refused(t, reload(t, hub.api, route), "")
		deleted, pinned := apierrors.IsNotFound(reload(t, hub.api, app)), len(route.Spec.Endpoints) == 1
		if deleted != wantDeleted || pinned != wantDeleted || !deleted && !slices.Equal(app.Spec.Datasets, []string{"other"}) {
			t.Errorf("with claims %q: deleted is %v, pinned is %v, and the datasets are %v", claims, deleted, pinned, app.Spec.Datasets)
		}
	}
}
