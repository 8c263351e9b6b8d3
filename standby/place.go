package standby

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Place is the Dataset by which an application without datasets moves. had is the stored one, or nil.
func Place(app *v1alpha1.Application, had *v1alpha1.Dataset) *v1alpha1.Dataset {
	d := had.DeepCopy()
	if d == nil {
		d = &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{
			Namespace: app.Namespace, Name: app.PlaceDataset(),
			Annotations:     map[string]string{v1alpha1.AnnotationRetire: "true"}, // its deletion stops nothing
			OwnerReferences: []metav1.OwnerReference{{APIVersion: v1alpha1.GroupVersion.String(), Kind: "Application", Name: app.Name, UID: app.UID}},
		}}
	}
	clusters := app.Spec.Standby.ClusterNames()
	switch primary, active := d.Status.Primary, statusOf(app).Active; {
	case primary == "" && active != "": // the first member becomes the primary, and the application stays where it is
		clusters = slices.Insert(slices.DeleteFunc(clusters, func(name string) bool { return name == active }), 0, active)
	case primary != "" && !slices.Contains(clusters, primary):
		clusters = append(clusters, primary)
	}
	d.Spec = v1alpha1.DatasetSpec{Driver: v1alpha1.DriverPlace, Protection: v1alpha1.ZeroLoss}
	for _, cluster := range clusters {
		d.Spec.Members = append(d.Spec.Members, v1alpha1.DatasetMember{Cluster: cluster, Link: v1alpha1.LinkSynchronous})
	}
	return d
}
