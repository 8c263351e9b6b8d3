package history

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

// outage begins in the given hour, and has not ended if its length is 0.
func outage(hour int64, length time.Duration) v1alpha1.Outage {
	o := v1alpha1.Outage{StartedAt: metav1.NewMicroTime(time.Unix(hour*3600, 0)), Source: v1alpha1.OutageOfProbe}
	if length > 0 {
		o.EndedAt = new(metav1.NewMicroTime(o.StartedAt.Add(length)))
	}
	return o
}

func TestAHistoryOutlivesItsApplications(t *testing.T) {
	r, name := newRecorder(fake.NewClientBuilder().WithScheme(kinds.NewScheme()).Build()), client.ObjectKey{Namespace: "pay", Name: "ledger"}
	defer r.queue.ShutDown()
	app := func(uid types.UID, rto int32, outages ...v1alpha1.Outage) *v1alpha1.Application {
		return &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, UID: uid},
			Spec: v1alpha1.ApplicationSpec{Objectives: v1alpha1.Objectives{RTOSeconds: rto}}, Status: v1alpha1.ApplicationStatus{Outages: outages}}
	}
	want := func(rto int32, outages int) {
		t.Helper()
		var h v1alpha1.ApplicationHistory
		if err := r.save(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		_ = r.client.Get(t.Context(), name, &h)
		if h.Spec.Objectives.RTOSeconds != rto || len(h.Spec.Outages) != outages || len(r.unsaved) > 0 ||
			slices.ContainsFunc(h.Spec.Outages, func(o v1alpha1.Outage) bool { return o.EndedAt == nil }) {
			t.Fatalf("the history is %+v, want the RTO %d and %d outages that have ended", h.Spec, rto, outages)
		}
	}
	r.OnAdd(app("first", 30), true)
	want(0, 0)
	first := app("first", 30, outage(1, time.Minute), outage(2, 0))
	r.OnAdd(first, true)
	want(30, 1)
	r.OnUpdate(first, app("second", 60, outage(3, time.Second)))
	want(60, 3)
	r.OnDelete(app("second", 60, outage(3, time.Second), outage(4, 0)))
	want(60, 4)
}

func TestShortOutagesDoNotDisplaceALongOne(t *testing.T) {
	all := []v1alpha1.Outage{outage(0, time.Minute)}
	for hour := range int64(maxOutages) {
		all = append(all, outage(hour+1, time.Second))
	}
	if kept := merge(all, nil); len(kept) != maxOutages || kept[0] != all[0] {
		t.Errorf("%d outages are kept, and the first is %v", len(kept), kept[0])
	}
}
