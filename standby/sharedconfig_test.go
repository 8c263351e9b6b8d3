package standby

import (
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestASecretThatIsSharedWithTheDatabaseMustBeEqual(t *testing.T) {
	const (
		placedCopy = "metadata: {labels: {" + v1alpha1.LabelManagedBy + ": tripod}, annotations: {" + v1alpha1.AnnotationCreatedBy + ": protect}}"
		localCopy  = "metadata: {labels: {" + v1alpha1.LabelLocal + ": 'true'}}"
	)
	f := newFleet(t)
	storeSecret := func(cluster, metadata, password string) {
		f.put(cluster, "Secret db", metadata+", data: {password: "+password+"}")
		DropValues(f.clusters[cluster].Objects[keyNamed("Secret db")])
		if kept, _ := f.clusters[cluster].Objects[keyNamed("Secret db")].MarshalJSON(); strings.Contains(string(kept), password) {
			t.Fatalf("the hub keeps the value: %s", kept)
		}
	}
	f.put("a", web, "spec: {replicas: 1, template: {spec: {containers: [{image: i, envFrom: [{secretRef: {name: db}}]}]}}}")
	storeSecret("a", unselected, "first")
	storeSecret("b", placedCopy, "first")
	storeSecret("c", placedCopy, "first")
	f.reports(checkReferences, "Passed")
	storeSecret("a", unselected, "second")
	f.reports(checkReferences, "Failed")
	storeSecret("a", localCopy, "second")
	f.reports(checkReferences, "Passed")

	storeSecret("a", unselected, "first")
	f.move("b")
	f.reports(v1alpha1.ConditionStandbyReady, "True")
	storeSecret("b", placedCopy, "second")
	f.reports(v1alpha1.ConditionStandbyReady, checkReferences)
}
