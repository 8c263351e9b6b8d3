package releases

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/revision"
)

func TestARollbackSucceedsWhileOnlyNewChangesAreBlocked(t *testing.T) {
	for _, test := range []struct {
		blocked  v1alpha1.BlockedReleases
		message  string
		revision int64
		fails    bool
	}{
		{v1alpha1.BlockedNewChanges, "", 1, false},
		{v1alpha1.BlockedNewChanges, "", 0, true},
		{v1alpha1.BlockedAll, "", 1, true},
		// Older hubs write only the message.
		{"", "new changes cannot be released", 1, false},
		{"", "new changes cannot be released", 0, true},
		{"", "releases and rollbacks are blocked, because a CRD is missing", 1, true},
	} {
		p := &staged{Placement: &v1alpha1.Placement{Status: v1alpha1.PlacementStatus{
			BlockedReleases: test.blocked,
			Release:         &v1alpha1.ReleaseStatus{StableRevision: 1, LatestRevision: 1},
			Conditions:      []metav1.Condition{{Type: v1alpha1.ConditionReleased, Reason: revision.ReasonReleaseBlocked, Message: test.message}},
		}}}
		r := request{Request: revision.Request{Revision: test.revision}}
		if done, err := r.result(p); !done || (err != nil) != test.fails {
			t.Errorf("%+v: got %t, %v", test, done, err)
		}
	}
}
