package takeover

import (
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
)

const otherPod = "{apiVersion: v1, kind: Pod, metadata: {name: other, namespace: cards}}"

func TestAStandbyNamespaceGetsTheRestrictionsOfTheOriginal(t *testing.T) {
	const enforce = podSecurityPrefix + "enforce"
	const label, guarded = "label " + enforce + "=baseline", "NetworkPolicy guarded"
	ingress := policy("cards", "podSelector: {}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {}}]}]")
	placed := strings.Replace(ingress, "name: guarded", "name: placed, labels: {tripod.dev/managed-by: tripod}", 1)
	privileged := "{apiVersion: v1, kind: Namespace, metadata: {name: cards, labels: {" + enforce + ": privileged}}}"
	for name, c := range map[string]struct {
		inB, want        string
		warns, printable bool
	}{
		"a new namespace":       {want: label + ", " + guarded},
		"an existing policy":    {inB: ingress, want: label + ", " + guarded, printable: true},
		"a different level":     {inB: privileged, want: "label " + enforce + "=privileged, " + guarded, warns: true},
		"a namespace with pods": {inB: otherPod, warns: true, printable: true},
	} {
		taken, _ := cardsCase{inA: ingress + "\n---\n" + placed, inB: c.inB}.plan(t)
		original := &corev1.Namespace{}
		noError(t, taken.clusters["a"].Get(t.Context(), client.ObjectKey{Name: "cards"}, original))
		original.Labels = map[string]string{enforce: "baseline", "team": "cards"}
		noError(t, taken.clusters["a"].Update(t.Context(), original))
		taken.notes = nil
		taken.services.restrictions = taken.services.planStandbyNamespaces(t.Context())
		if _, err := taken.restrictionsComment(); (err == nil) != c.printable || (len(taken.notes) > 0) != c.warns {
			t.Errorf("%s: printing the manifests gives %v, and the notes are %q", name, err, taken.notes)
		}

		steps := &procedure.Steps{}
		taken.addRestrictionSteps(steps)
		for range 2 {
			noError(t, steps.Run(t.Context(), io.Discard, time.Minute))
		}
		got, err := readRestrictions(t.Context(), taken.clusters["b"], "cards")
		if err != nil || got.String() != c.want {
			t.Errorf("%s: the standby's namespace has %q, want %q: %v", name, got, c.want, err)
		}
	}
}
