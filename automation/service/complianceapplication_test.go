package service

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Every database met its RTO of 30 s.
const applicationResults = `
Apps:
- {metadata: {namespace: pay, name: a-unprobed}, spec: &spec {objectives: {rtoSeconds: 30}}}
- {metadata: {namespace: pay, name: b-fast}, spec: *spec}
- {metadata: {namespace: pay, name: c-slow}, spec: *spec}
- {metadata: {namespace: pay, name: d-down}, spec: {}}
- metadata: {namespace: pay, name: e-crashed}
  spec: *spec
  status: {outages: [&long {startedAt: "2020-05-01T00:00:00.000000Z", endedAt: "2020-05-01T00:02:31.000000Z", source: Dataset}]}
Runs:
- spec: {application: {namespace: pay, name: a-unprobed}}
  status: {timeline: &may {routedAt: "2020-05-01T00:00:00.000000Z"}, measured: {rtoSeconds: "4.5"}}
- spec: {application: {namespace: pay, name: b-fast}}
  status: {timeline: *may, serving: Serving, measured: {rtoSeconds: "4.5", applicationRTOSeconds: "11"}}
- spec: {application: {namespace: pay, name: c-slow}}
  status: {timeline: *may, serving: Serving, measured: {rtoSeconds: "4.5", applicationRTOSeconds: "31"}}
- spec: {application: {namespace: pay, name: d-down}}
  status: {timeline: *may, serving: NotServing, measured: {rtoSeconds: "4.5"}}
- spec: {application: {namespace: pay, name: f-removed}}
  status: {timeline: *may, measured: {rtoSeconds: "4.5"}}
Histories:
- {metadata: {namespace: pay, name: e-crashed}, spec: {outages: [*long]}}
- {metadata: {namespace: pay, name: f-removed}, spec: *spec}
- {metadata: {namespace: pay, name: g-removed}, spec: {labels: {tier: one}, objectives: {rtoSeconds: 30}, outages: [*long]}}
`

func auditOfApplications(t *testing.T) *audit {
	var stored struct {
		Apps      []*v1alpha1.Application
		Runs      []*v1alpha1.RecoveryRun
		Histories []*v1alpha1.ApplicationHistory
	}
	if err := yaml.UnmarshalStrict([]byte(applicationResults), &stored); err != nil {
		t.Fatal(err)
	}
	var objects []client.Object
	for _, o := range stored.Apps {
		objects = append(objects, o)
	}
	for _, o := range stored.Runs {
		o.Name = o.Spec.Application.Name
		objects = append(objects, o)
	}
	for _, o := range stored.Histories {
		objects = append(objects, o)
	}
	return &audit{Config: Config{Objects: fake.NewClientBuilder().WithScheme(kinds.NewScheme()).WithObjects(objects...).Build()}}
}

func TestComplianceJudgesTheApplicationAndKeepsRemovedOnes(t *testing.T) {
	a := auditOfApplications(t)
	list := func(request *hubv1.ListComplianceRequest) (rows []string) {
		for {
			page, err := a.ListCompliance(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range page.GetApplications() {
				rows = append(rows, fmt.Sprintf("%s %s %s %d/%d %s", r.GetResult(), r.GetApplicationResult(), r.GetLastMove().GetServing(),
					r.GetMissedOutageCount(), r.GetOutageCount(), r.GetHealth()))
			}
			if request.PageToken = page.GetNextPageToken(); request.PageToken == "" {
				return rows
			}
		}
	}
	want := []string{"Met NotMeasured NotMeasured 0/0 Unknown", "Met Met Serving 0/0 Unknown", "Missed Missed Serving 0/0 Unknown",
		"Missed Missed NotServing 0/0 Unknown", "Missed Missed  1/1 Unknown", "Met NotMeasured NotMeasured 0/0 Removed", "Missed Missed  1/1 Removed"}
	for _, size := range []int32{1, 5, 6, 100} {
		if got := list(&hubv1.ListComplianceRequest{PageSize: size}); !slices.Equal(got, want) {
			t.Errorf("in pages of %d:\n got %q\nwant %q", size, got, want)
		}
	}
	if got := list(&hubv1.ListComplianceRequest{LabelSelector: "tier=one"}); !slices.Equal(got, want[6:]) {
		t.Errorf("the selector has chosen %q", got)
	}
	june := timestamppb.New(time.Date(2020, 6, 1, 0, 0, 0, 0, time.UTC))
	if got := list(&hubv1.ListComplianceRequest{StartTime: june}); len(got) != 5 || got[4] != "NotMeasured NotMeasured  0/0 Unknown" {
		t.Errorf("a later range has %q", got)
	}
}
