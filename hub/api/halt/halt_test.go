package halt

import (
	"reflect"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func object(t *testing.T, apiVersion, kind, spec string) *unstructured.Unstructured {
	t.Helper()
	o := &unstructured.Unstructured{}
	if err := o.UnmarshalJSON([]byte(`{"apiVersion":"` + apiVersion + `","kind":"` + kind + `","metadata":{"name":"x"},"spec":` + spec + `}`)); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestAWorkloadStartsAsDeclaredWhenItsLastHolderLetsGo(t *testing.T) {
	for _, c := range []struct{ apiVersion, kind, running, stopped string }{
		{"apps/v1", "Deployment", `{"replicas":3}`, `{"replicas":0}`},
		{"apps/v1", "Deployment", `{"replicas":0}`, `{"replicas":0}`},
		{"apps/v1", "StatefulSet", `{"replicas":2,"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}`,
			`{"replicas":0,"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}`},
		{"apps/v1", "DaemonSet", `{"template":{"spec":{"hostname":"h"}}}`, `{"template":{"spec":{"hostname":"h","nodeSelector":{"tripod.dev/stopped":"true"}}}}`},
		{"batch/v1", "CronJob", `{"suspend":false}`, `{"suspend":true}`},
		{"argoproj.io/v1alpha1", "Rollout", `{"replicas":4}`, `{"replicas":0}`},
	} {
		o, stopped := object(t, c.apiVersion, c.kind, c.running), object(t, c.apiVersion, c.kind, c.stopped)
		if !Stop(o, "standby") || !Stop(o, "volume") || Stop(o, "volume") || !Release(o, "standby") || Release(o, "standby") {
			t.Errorf("%s: a change was reported wrongly", c.kind)
		}
		if !reflect.DeepEqual(o.Object["spec"], stopped.Object["spec"]) {
			t.Errorf("%s with one holder left is %v, want %s", c.kind, o.Object["spec"], c.stopped)
		}
		if Release(o, "volume"); !reflect.DeepEqual(o, object(t, c.apiVersion, c.kind, c.running)) {
			t.Errorf("%s without holders is %v, want %s", c.kind, o.Object, c.running)
		}
	}
}

func TestReplicasThatAreSetDuringAStopCountAsDeclared(t *testing.T) {
	o := object(t, "apps/v1", "Deployment", `{"replicas":3}`)
	Stop(o, "standby")
	o.Object["spec"] = map[string]any{"replicas": int64(5)}
	if !Stop(o, "standby") {
		t.Error("the workload was not stopped again")
	}
	if Release(o, "standby"); !reflect.DeepEqual(o, object(t, "apps/v1", "Deployment", `{"replicas":5}`)) {
		t.Errorf("the workload is %v, want 5 replicas", o.Object)
	}
}
