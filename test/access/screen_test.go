package access

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/search"
)

const waitingSession = "spec: {user: somebody, cluster: none, way: Exec, policy: p, rule: r, maxDuration: 1h, " +
	"approval: {validFor: 1h}}, status: {phase: Pending}"

// finds asks a route of the view. An answer with no object counts as a refusal.
func finds(ctx context.Context, a *actor, route string, parameters ...string) error {
	asked := a.rest.Get().AbsPath("/fleet", route)
	for _, parameter := range parameters {
		name, value, _ := strings.Cut(parameter, "=")
		asked.Param(name, value)
	}
	text, err := asked.DoRaw(ctx)
	var answer struct {
		Total  int
		Items  []any
		Groups []search.Group
	}
	if err = errors.Join(err, json.Unmarshal(text, &answer)); err != nil {
		return errors.New("everybody may ask: " + err.Error())
	}
	if answer.Total+len(answer.Items) > 0 || len(answer.Groups) > 0 && len(answer.Groups[0].Values) > 0 {
		return nil
	}
	return apierrors.NewForbidden(schema.GroupResource{}, route, errors.New("nothing is found"))
}

func searches() map[deed]attempt {
	all := map[deed]attempt{}
	for _, s := range templates[:2] {
		kind := "kind=" + s.resource()
		all[deed{"view", s.resource(), "search"}] = func(ctx context.Context, a *actor, namespace string) error {
			return finds(ctx, a, search.Path, kind, "namespace="+namespace, "groupBy=namespace")
		}
		all[deed{"view", s.resource(), "history"}] = func(ctx context.Context, a *actor, namespace string) error {
			return finds(ctx, a, search.Path, kind, "namespace="+namespace, "asOf=0s")
		}
		all[deed{"view", s.resource(), "digest"}] = func(ctx context.Context, a *actor, _ string) error {
			return finds(ctx, a, search.DigestsPath, kind)
		}
	}
	return all
}

func terminalWords() map[deed]attempt {
	const sessions = "/apis/tripod.dev/v1alpha1/terminalsessions"
	all := map[deed]attempt{{"hub", "terminalsessions", "replay"}: func(ctx context.Context, a *actor, name string) error {
		err := a.rest.Get().AbsPath(sessions, name, "log").Do(ctx).Error()
		if err != nil && strings.Contains(err.Error(), "has not begun") {
			return nil
		}
		return err
	}}
	for _, word := range []string{"approve", "end"} {
		all[deed{"hub", "terminalsessions", word}] = func(ctx context.Context, a *actor, name string) error {
			return a.rest.Post().AbsPath(sessions, name, word).Param("dryRun", "All").Do(ctx).Error()
		}
	}
	return all
}

func (f *fleet) digestsAreTheClusters(t *testing.T) {
	for _, by := range []string{"", "--verify"} {
		contains(t, f.root.tripodctl(t, 0, "digests --kind serviceaccounts,clusterroles "+by), "north-1", "south-1", search.Equal)
	}
	contains(t, f.root.tripodctl(t, 0, "search kube-sys -k ns --group-by cluster --limit 5"), "kube-system", "COUNT", "2 found")
}

func (f *fleet) terminalPolicyHolds(t *testing.T) {
	policy := func(rule string) string {
		return manifest("TerminalPolicy tried", "spec: {clusters: [south-1], rules: [{name: r, "+rule+"}]}")
	}
	for rule, says := range map[string]string{
		"namespaces: [pay]": "set users or groups",
		"users: [a], ways: [Attach], programs: [{command: [ls]}]": "programs only applies to Exec",
		"users: [a], ways: [Tunnel], runAs: {user: b}":            "runAs cannot be used with Tunnel",
		"users: [a], runAs: {user: 'system:admin'}":               "reserved by Kubernetes",
		"users: [a], maxDuration: 1d":                             "maxDuration",
		"users: [a], approval: {validFor: 0s}":                    "between 1s and 24h",
	} {
		if err := f.root.create(t.Context(), policy(rule)); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, want it refused with %q", rule, err, says)
		}
	}
	f.root.creates(t, policy("groups: ['system:masters'], approval: {}"))
	defer func() { must(t, f.root.delete(t.Context(), "TerminalPolicy tried")) }()
	exec := func(a *actor) error {
		return a.rest.Post().AbsPath("/clusters/south-1/api/v1/namespaces/default/pods/p/exec").Param("command", "sh").Do(t.Context()).Error()
	}
	asker := f.person(t, "typist", "system:masters")
	cause, _ := apierrors.StatusCause(exec(asker), "TerminalApprovalNeeded")
	contains(t, asker.tripodctl(t, 0, "terminal list --user typist"), cause.Message, "Pending", "exec sh")
	contains(t, asker.tripodctl(t, 1, "terminal approve "+cause.Message), "a different user")
	second := f.holder(t, "second-typist", "tripod:approver")
	refused(t, asker.as("second-typist").rest.Post().AbsPath("/apis/tripod.dev/v1alpha1/terminalsessions", cause.Message, "approve").Do(t.Context()).Error(),
		"omit --as")
	contains(t, second.tripodctl(t, 0, "terminal approve "+cause.Message), "Approved")
	if err := exec(asker); !apierrors.IsBadRequest(err) {
		t.Errorf("an approved request without an upgrade: %v", err)
	}
	contains(t, second.tripodctl(t, 0, "terminal end "+cause.Message), "ended by second-typist")
	refused(t, exec(asker), "requires approval by a second user")
}
