package ownership

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestDecide(t *testing.T) {
	made := Facts{ManagedBy: v1alpha1.ManagedByTripod, Written: true}
	adopted := Facts{ManagedBy: v1alpha1.ManagedByAdopted, Written: true, Permit: PermitAnybody}
	with := func(f Facts, change func(*Facts)) *Facts { change(&f); return &f }
	tests := map[string]struct {
		facts                   *Facts
		place, bury, buryOfData Act
	}{
		"nothing is there":                 {nil, Create, Done, Done},
		"a person's":                       {&Facts{}, Refuse, Leave, Leave},
		"a person's, who lets us have it":  {&Facts{Permit: PermitAnybody}, Adopt, Leave, Leave},
		"a copy of Tripod's":               {&Facts{ManagedBy: v1alpha1.ManagedByTripod}, Refuse, Leave, Leave},
		"a role of the whole cluster":      {&Facts{Permit: PermitAnybody, Reserved: true}, Refuse, Leave, Leave},
		"Tripod's":                         {&made, Apply, Delete, Delete},
		"of our fleet":                     {with(made, func(f *Facts) { f.Fleet = FleetOurs }), Apply, Delete, Delete},
		"of another fleet":                 {with(made, func(f *Facts) { f.Fleet = FleetOther }), Refuse, Leave, Leave},
		"of another fleet, for anybody":    {with(made, func(f *Facts) { f.Fleet, f.Permit = FleetOther, PermitAnybody }), Refuse, Leave, Leave},
		"of another fleet, for us":         {with(made, func(f *Facts) { f.Fleet, f.Permit = FleetOther, PermitUs }), Adopt, Leave, Leave},
		"adopted":                          {&adopted, Apply, Leave, Delete},
		"adopted and taken back":           {with(adopted, func(f *Facts) { f.Permit = PermitNobody }), Refuse, Leave, Leave},
		"taken over by a released version": {with(made, func(f *Facts) { f.Earlier = true }), Apply, Leave, Delete},
		"a claim":                          {with(made, func(f *Facts) { f.HoldsData = true }), Apply, Leave, Delete},
		"a claim that may go":              {with(made, func(f *Facts) { f.HoldsData, f.Retention = true, v1alpha1.RetentionDelete }), Apply, Delete, Delete},
		"what claims belong to":            {with(made, func(f *Facts) { f.Claims = []string{"data-0"} }), Apply, Leave, Delete},
		"marked to be kept":                {with(made, func(f *Facts) { f.Retention = v1alpha1.RetentionKeep }), Apply, Leave, Leave},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			for order, want := range map[Order]Act{Place: test.place, Bury: test.bury, BuryWithData: test.buryOfData} {
				if got := Decide(order, test.facts); got.Act != want || got.Why == "" {
					t.Errorf("%s: %+v, want %s", order, got, want)
				}
			}
		})
	}
}

func TestHolder(t *testing.T) {
	person := thing{writer: "kubectl-create"}
	tests := map[string]struct {
		thing thing
		want  string
	}{
		"a person's": {person, "written by kubectl-create"},
		"nobody's":   {thing{}, "its creator is unknown"},
		"of Helm": {thing{writer: "helm", annotations: map[string]string{"meta.helm.sh/release-name": "db", "meta.helm.sh/release-namespace": "pay"}},
			"managed by Helm release pay/db, written by helm"},
		"of Argo CD": {thing{writer: "argocd-controller", annotations: map[string]string{"argocd.argoproj.io/tracking-id": "ledger:apps/Deployment:pay/api"}},
			"managed by Argo CD application ledger, written by argocd-controller"},
		"a copy": {thing{managedBy: "tripod", writer: "kubectl-replace"}, "written by kubectl-replace"},
		"another fleet's": {thing{managedBy: "tripod", writer: "tripod", annotations: map[string]string{v1alpha1.AnnotationFleet: "b",
			v1alpha1.AnnotationPlacement: "pay/ledger"}}, "managed by placement pay/ledger of another hub with the ID b"},
		"taken back": {thing{managedBy: "adopted", writer: "tripod"}, "its label tripod.dev/adopt was removed"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(test.want, Read(test.thing.object(), "a").Holder); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// People write the label in their own way.
func TestPermits(t *testing.T) {
	for label, want := range map[string]Permit{
		"": PermitNobody, "false": PermitNobody, "no": PermitNobody, "b": PermitNobody, "true": PermitAnybody,
		"True": PermitAnybody, "TRUE": PermitAnybody, "a": PermitUs, "A": PermitUs,
	} {
		if got := permitOf(label, "a"); got != want {
			t.Errorf("%q: %v, want %v", label, got, want)
		}
	}
}
