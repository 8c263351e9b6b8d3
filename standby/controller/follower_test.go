package controller_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/sharedconfig"
	"tripod.dev/tripod/member-agent/applier"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

const (
	dbSecret, dbConfig = "v1 Secret db", "v1 ConfigMap db"
	needs              = "tripod.dev/v1alpha1 Placement db-needs"
	inSync             = `reason: InSync status: "True" type: SharedConfigInSync`
)

// sharedTeam has a database that was protected from cluster a. A real applier deploys the copies in b.
type sharedTeam struct {
	team
	agent    *applier.Applier
	revision int64
}

func (r *rig) newSharedTeam(t *testing.T) *sharedTeam {
	m := &sharedTeam{team: team{r, t, "shared"}}
	for cluster := range r.clients {
		team{r, t, ""}.apply(cluster, "v1 Namespace shared", "metadata: {labels: {tripod.dev/hub-namespace: 'true'}}")
	}
	m.setValue("a", "0000")
	m.apply("a", application, "spec: {datasets: [db]}")
	m.apply("a", "tripod.dev/v1alpha1 Dataset db", "spec: {driver: postgresql, members: [{cluster: a}, {cluster: b}]}")
	m.apply("a", needs, "metadata: {annotations: {tripod.dev/created-by: protect}}, spec: {clusters: {names: [b]}, "+
		"resources: [{apiVersion: v1, kind: Secret, name: db}, {apiVersion: v1, kind: ConfigMap, name: db}]}")
	var err error
	m.agent, err = applier.New(applier.Config{RESTConfig: r.configs["b"]})
	must(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = m.agent.Run(t.Context()) })
	m.agent.SetActive(true)
	m.deployTemplates("0000")
	return m
}

// deployTemplates returns when the agent has applied a new revision of the hub's templates.
func (m *sharedTeam) deployTemplates(value string) {
	m.t.Helper()
	m.revision++
	state := &agentv1.DesiredState{Incarnation: 1, Revision: m.revision, Complete: true}
	for _, name := range []string{dbSecret, dbConfig} {
		o := m.object(name, fmt.Sprintf("metadata: {labels: {tripod.dev/managed-by: tripod}, annotations: {tripod.dev/created-by: protect, "+
			"tripod.dev/placement: shared/db-needs, tripod.dev/incarnation: '1', tripod.dev/revision: '%d'}}, data: {password: '%s'}", m.revision, value))
		manifest, err := o.MarshalJSON()
		must(m.t, err)
		state.Objects = append(state.Objects, &agentv1.DesiredObject{Revision: m.revision, Placement: "shared/db-needs", Manifest: manifest,
			Key: &agentv1.ObjectKey{ApiVersion: "v1", Kind: o.GetKind(), Namespace: m.namespace, Name: "db"}})
	}
	m.agent.Desired(state)
	m.until("the agent has applied the templates", func() (bool, any) {
		applied := 0
		for _, o := range m.agent.Status().GetObjects() {
			if o.GetApplied() && o.GetRevision() == m.revision {
				applied++
			}
		}
		return applied == len(state.Objects), m.agent.Status()
	})
}

// setValue applies without force in cluster a, so it fails if the hub has kept the ownership of a field.
func (m *sharedTeam) setValue(cluster, value string) {
	m.t.Helper()
	for _, name := range []string{dbSecret, dbConfig} {
		if cluster == "a" {
			m.apply(cluster, name, "data: {password: '"+value+"'}")
		} else {
			must(m.t, m.clients[cluster].Patch(m.t.Context(), m.object(name, ""), client.RawPatch(types.MergePatchType, []byte(`{"data":{"password":"`+value+`"}}`))))
		}
	}
}

func (m *sharedTeam) hasValue(cluster, value string, more ...string) {
	m.t.Helper()
	for _, name := range []string{dbSecret, dbConfig} {
		m.has(cluster, name, append([]string{`password: "` + value + `"`}, more...)...)
	}
}

func (m *sharedTeam) promote(cluster string, epoch int) {
	m.t.Helper()
	must(m.t, m.clients["a"].Status().Patch(m.t.Context(), m.object("tripod.dev/v1alpha1 Dataset db", ""),
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status":{"phase":"Steady","primary":%q,"epoch":%d}}`, cluster, epoch))))
	m.has(cluster, dbSecret, fmt.Sprintf(`","epoch":%d,`, epoch))
	m.has(cluster, dbConfig, fmt.Sprintf(`","epoch":%d,`, epoch))
}

func (r *rig) sharedSecret(t *testing.T) {
	exhaustive.Only(t)
	m := r.newSharedTeam(t)
	m.setValue("a", "1111") // An earlier release has left the copies outdated.
	stop := r.lead(t)
	m.promote("a", 1)
	m.hasValue("b", "1111")
	m.has("a", application, inSync)

	// The agent keeps an edit in the new active cluster, also when it applies the unchanged templates again.
	m.promote("b", 2)
	m.setValue("b", "2222")
	m.hasValue("a", "2222", "!manager: tripod-standby")
	m.deployTemplates("0000")
	m.hasValue("b", "2222")

	// An edit of the hub's templates still takes effect, and so does an edit while the hub has no leader.
	m.deployTemplates("3333")
	m.hasValue("a", "3333", "!manager: tripod-standby")
	stop()
	m.setValue("b", "4444")
	r.lead(t)
	m.hasValue("a", "4444", "!manager: tripod-standby")

	// A pipeline deploys the old values to the standby, which then becomes active.
	m.setValue("a", "0000")
	m.has("a", application, "reason: ValuesDiffer")
	m.promote("a", 3)
	m.hasValue("a", "0000", `"diverged":true`)
	m.hasValue("b", "4444")
	m.until("an Event names the problem", func() (bool, any) { return m.hasEvent(t.Context(), "ValuesDiffer"), nil })
	m.setValue("a", "5555")
	m.hasValue("b", "5555")

	// `kubectl replace` drops the labels and annotations. Only the standby's record then proves that the edit is from this epoch.
	m.promote("b", 4)
	m.has("a", dbSecret, `","epoch":4,`)
	must(t, r.clients["b"].Update(t.Context(), m.object(dbSecret, "data: {password: '6666'}")))
	m.has("a", dbSecret, `password: "6666"`)
	m.deployTemplates("3333")
	m.has("a", application, inSync)

	// The removal of the protection ends the sync, and leaves the values.
	m.delete("a", needs)
	m.has("a", application, "!type: "+sharedconfig.ConditionSharedConfigInSync)
	m.has("b", dbSecret, `password: "6666"`)
}

func (m team) hasEvent(ctx context.Context, reason string) bool {
	var events corev1.EventList
	must(m.t, m.clients["a"].List(ctx, &events, client.InNamespace(m.namespace), client.MatchingFields{"reason": reason}))
	return len(events.Items) > 0
}
