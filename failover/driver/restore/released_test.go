package restore

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/test/released"
)

// An agent that is upgraded during a restore must continue the same restore.
func TestReleasedConfigMap(t *testing.T) {
	want := memory{Mark: order.Mark{Incarnation: 2, Epoch: 7, Revision: 1043}, Part: partRestoring, Used: true,
		Backup: "papers-south-1-20261121-180000-5f3c9a1e", Restore: "papers-7-2", Failures: 1}
	sampleState(t, "tripod-agent-restore.yaml", want)
}

func TestReleasedObjectRestoreProgress(t *testing.T) {
	sampleState(t, "tripod-agent-restore-objects.yaml", memory{Part: partStarting,
		Objects: objectsState{Attempt: 2, Refusal: "the quota is exceeded", Resumes: 1, Accepted: true}})
}

func sampleState(t *testing.T, file string, want memory) {
	dataset := driver.Dataset{Namespace: "files", Name: "papers"}
	driverOn := func(builder *fake.ClientBuilder) *Driver {
		return &Driver{home: "tripod-system", sights: map[string]sight{}, cluster: velero.Cluster{Client: builder.Build()}}
	}
	released.SampleObject(t, file, func(t *testing.T) *corev1.ConfigMapList {
		d, list := driverOn(fake.NewClientBuilder()), &corev1.ConfigMapList{}
		empty, err := d.recall(t.Context(), dataset)
		if err != nil {
			t.Fatal(err)
		}
		saved := want
		saved.record = empty.record
		if err := d.remember(t.Context(), dataset, &saved); err != nil {
			t.Fatal(err)
		}
		if err := d.cluster.List(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		got, err := driverOn(fake.NewClientBuilder().WithLists(stored)).recall(t.Context(), dataset)
		if err != nil {
			t.Fatal(err)
		}
		if got.record = nil; *got != want {
			t.Errorf("the driver reads %+v, want %+v", *got, want)
		}
	})
}
