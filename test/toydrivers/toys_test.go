package toydrivers

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/drivertest"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAToyDatabaseConformsUnderARealGuard(t *testing.T) {
	a := newAgent(t, notebookEntry(), nil)
	address, _ := a.guard(notebookKind())
	drivertest.Run(t.Context(), t, drivertest.Rig{Driver: a.driver, Name: "notebook", Dataset: set, Address: address, Grant: a.grantAsTheSuiteAsks,
		Lapse: a.restart})
}

func TestAToyDatabaseIsKilledWhenItsProofRunsOut(t *testing.T) {
	a := newAgent(t, notebookEntry(), nil)
	address, _ := a.guard(notebookKind())
	role := a.role(1, agentv1.Role_ROLE_PRIMARY, set.Cluster)
	a.grant(role, 2*time.Second)
	a.do(agentv1.Verb_VERB_PROMOTE, role)
	a.await("nobody listens", func() bool { return !write(address).Listening })
}

func TestWhatOnlyAToyUnderstandsPassesThroughAgentGuardAndVolume(t *testing.T) {
	a := newAgent(t, notebookEntry(), nil)
	_, volume := a.guard(notebookKind())
	role := a.role(1, agentv1.Role_ROLE_REPLICA, "north-2")
	a.do(agentv1.Verb_VERB_FOLLOW, role)
	if at := a.driver.Observe(t.Context(), set).Position; at != (driver.Position{Text: "page 7", Bytes: 7}) {
		t.Errorf("the copy is at %+v", at)
	}
	var memory guard.Memory
	must(t, volume.Load(&memory))
	if lineage, _ := json.Marshal(memory.Lineage); string(lineage) != `["north-2"]` || memory.MayRun("postgresql") == nil {
		t.Errorf("the volume remembers lineage %s of driver %q", lineage, memory.Driver)
	}
	a.do(agentv1.Verb_VERB_DRILL_START, role)
	if o := a.drilled; o.Driver != "notebook" || !slices.Equal(o.SecretKeys, []string{"lock"}) || o.Options["ink"] != "blue" {
		t.Errorf("the drill was ordered as %+v", o)
	}
}

func TestAGuardOfAnotherDatabaseIsNamedAndGetsNoCommand(t *testing.T) {
	a, other := newAgent(t, notebookEntry(), nil), notebookKind()
	other.Name = "diary"
	a.guard(other)
	r := a.direct(agentv1.Verb_VERB_FOLLOW, a.role(1, agentv1.Role_ROLE_REPLICA, "north-2"))
	if r.GetOutcome() != agentv1.Outcome_OUTCOME_REFUSED || !strings.Contains(r.GetMessage(), "runs diary. Start tripod-guard with --driver=notebook") {
		t.Error(r)
	}
}

func TestAToyVolumeConformsRunsAndDrills(t *testing.T) {
	folder := t.TempDir()
	a := newAgent(t, shelfEntry(), map[string]string{"folder": folder})
	a.await("the agent runs the driver", a.driver.Driver.(*shelf).running.Load)
	drivertest.Run(t.Context(), t, drivertest.Rig{Driver: a.driver, Name: "shelf", Dataset: set, Grant: a.grantAsTheSuiteAsks, Lapse: a.restart})
	role := a.role(3, agentv1.Role_ROLE_REPLICA, "north-2")
	for _, verb := range []agentv1.Verb{agentv1.Verb_VERB_DRILL_START, agentv1.Verb_VERB_DRILL_STOP} {
		a.do(verb, role)
		if _, err := os.Stat(filepath.Join(folder, "monthly")); (err == nil) != (verb == agentv1.Verb_VERB_DRILL_START) {
			t.Errorf("the drill's copy after %v: %v", verb, err)
		}
	}
}

func TestAListAsksTheDatasetsOwnDriver(t *testing.T) {
	list := catalog.List{notebookEntry(), shelfEntry()}
	for name, want := range map[string]int{"notebook": 1, "shelf": 0, "beside": 0} {
		d := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Driver: name,
			Members: []v1alpha1.DatasetMember{{Parameters: map[string]string{"ink": "blue", "paper": "thin"}}}}}
		if errs := list.Check(d); len(errs) != want {
			t.Errorf("%s: %v", name, errs)
		}
	}
}
