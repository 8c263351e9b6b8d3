package standby

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"tripod.dev/tripod/hub/api/halt"
)

// chaos changes a fleet by chance, and knows what was meant.
type chaos struct {
	*fleet
	chance *rand.Rand
	seed   uint64
	// deleted are the objects that a person has deleted in the cluster that was active.
	deleted map[Key]bool
	// late are writes that were decided and are still on their way; stale is a leader that has lost its term.
	late  []lateWrite
	stale *World
}

type lateWrite struct {
	cluster string
	Write
}

var foreign = keyNamed("Deployment foreign")

// Whatever happens, and in whatever order writes arrive: only a witnessed deletion deletes, nothing
// of an older epoch replaces what a newer one has, and somebody else's object stays as it is. When
// the fleet is left alone, the application runs in one cluster and the others hold its objects.
func TestObjectsFlowOneWayWhateverHappens(t *testing.T) {
	acted := map[Act]int{}
	for seed := range uint64(300) {
		c := &chaos{fleet: newFleet(t), chance: rand.New(rand.NewPCG(seed, 1)), seed: seed, deleted: map[Key]bool{}}
		c.before = func(cluster string, w Write) { c.judge(cluster, w); acted[w.Act]++ }
		c.put("b", "Deployment foreign", "metadata: {labels: {app: theirs}}, spec: {replicas: 7}")
		c.put("a", "Deployment foreign", "spec: {replicas: 1}")
		c.settle()
		for range 60 {
			c.step()
		}
		c.late = nil
		for _, cluster := range c.clusters {
			cluster.down = false
		}
		c.settle()
		c.judgeTheEnd()
	}
	for _, act := range acts {
		if acted[act] < 100 {
			t.Errorf("only %d writes were of the kind %s: the test proves little", acted[act], act)
		}
	}
}

func (c *chaos) step() {
	name, active := "Deployment d"+strconv.Itoa(c.chance.IntN(4)), c.app.Status.Standby.Active
	some := clusterNames[c.chance.IntN(3)]
	switch n := c.chance.IntN(20); {
	case n < 4:
		c.deploy(active, name)
	case n < 5 && c.clusters[some].down && ranIn(c.app, some): // people in a center that is cut off go on
		c.deploy(some, name)
	case n < 7:
		c.deleted[keyNamed(name)] = true
		c.remove(active, keyNamed(name))
	case n < 8 && some != active:
		c.remove(some, keyNamed(name))
	case n < 9: // gone without a word: the cluster was restored, or nobody watched
		delete(c.clusters[some].Objects, keyNamed(name))
	case n < 11:
		c.clusters[some].down = !c.clusters[some].down
	case n < 12:
		c.stale, c.dataset.Status.Primary = new(c.world()), some
	case n < 13 && c.stale != nil:
		w := c.world()
		w.App = c.stale.App
		c.send(Plan(w))
	case n < 17:
		c.send(c.decide())
	default:
		c.chance.Shuffle(len(c.late), func(i, j int) { c.late[i], c.late[j] = c.late[j], c.late[i] })
		arriving := c.chance.IntN(len(c.late) + 1)
		for _, w := range c.late[:arriving] {
			c.carryOut(w.cluster, w.Write)
		}
		c.late = c.late[arriving:]
	}
}

func (c *chaos) send(works map[string]*Work) {
	for _, cluster := range clusterNames {
		if works[cluster] != nil {
			for _, w := range works[cluster].Writes {
				c.late = append(c.late, lateWrite{cluster, w})
			}
		}
	}
}

// deploy changes a Deployment's spec and keeps its annotations, as Helm does.
func (c *chaos) deploy(cluster, name string) {
	had := c.clusters[cluster].Objects[keyNamed(name)]
	c.put(cluster, name, fmt.Sprintf("spec: {replicas: %d, written: v%d}", 1+c.chance.IntN(3), c.version))
	if had != nil {
		c.clusters[cluster].Objects[keyNamed(name)].SetAnnotations(had.GetAnnotations())
	}
}

func (c *chaos) judge(cluster string, w Write) {
	switch {
	case cluster == "b" && w.Key == foreign:
		c.t.Fatalf("seed %d: %s of somebody else's object", c.seed, w.Act)
	case w.Act == Bury && !c.deleted[w.Key]:
		c.t.Fatalf("seed %d: %s is deleted in %s, and no person has deleted it in an active cluster", c.seed, w.Key, cluster)
	case w.Act == Bury || w.Live == nil:
	case markOf(w.Wanted).epoch < markOf(w.Live).epoch:
		c.t.Fatalf("seed %d: %s in %s goes from %v back to %v", c.seed, w.Key, cluster, markOf(w.Live), markOf(w.Wanted))
	case w.Act == Copy && markOf(w.Wanted).active == cluster:
		c.t.Fatalf("seed %d: %s is copied onto its source", c.seed, w.Key)
	}
	if w.Act == Copy && len(halt.Holders(w.Wanted)) == 0 {
		c.t.Fatalf("seed %d: the copy of %s would run in %s", c.seed, w.Key, cluster)
	}
}

func (c *chaos) judgeTheEnd() {
	active := c.dataset.Status.Primary
	source := c.clusters[active].Objects
	if status := c.app.Status.Standby; status.Active != active || len(status.Tombstones) > 0 {
		c.t.Fatalf("seed %d: the primary is in %s, and the status is %+v", c.seed, active, status)
	}
	for name, cluster := range c.clusters {
		for key, o := range cluster.Objects {
			runs := fmt.Sprint(o.Object["spec"].(map[string]any)["replicas"]) != "0"
			if (key != foreign || name != "b") && runs != (name == active) {
				c.t.Fatalf("seed %d: %s is active, and %s in %s is %v", c.seed, active, key, name, o.Object)
			}
		}
		for key, o := range source {
			if copied := cluster.Objects[key]; key != foreign && (copied == nil || text(copied.Object, "spec", "written") != text(o.Object, "spec", "written")) {
				c.t.Fatalf("seed %d: %s in %s is %v, and its source %v", c.seed, key, name, copied, o)
			}
		}
	}
}
