// Package applier makes a cluster's objects be as the hub wants them. It applies
// what is named, with server-side apply; it repairs what drifts; and it deletes
// an object for one reason only: a committed tombstone that names it.
package applier

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"k8s.io/utils/keymutex"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/member-agent/internal/release/podupdate"
	"tripod.dev/tripod/member-agent/internal/release/split"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Config of an Applier.
type Config struct {
	// RESTConfig reaches the cluster's own API server.
	RESTConfig *rest.Config
	// Namespace is the agent's own; v1alpha1.NamespaceSystem by default.
	Namespace string
	// Seen is the highest the cluster has ever seen of any hub, as remembered
	// by the agent across restarts.
	Seen Seen
	// SealKey returns a key that every replica of this agent has, and nobody who edits placed
	// objects; see stamp.go. Without it anybody can make a seal.
	SealKey func(context.Context) ([]byte, error)
	// Resync is how often the objects are compared again of which no watch has said that they are as
	// they were left. 30 s by default.
	Resync time.Duration
	// Settle is how long changes of status are gathered before they are sent.
	// 100 ms by default.
	Settle time.Duration
	// Routes tells pod updates whether the gateways have applied a traffic split. By default, no Service has a route.
	Routes func(namespace, service, id string) split.Status
	Log    *slog.Logger
	// Send, if set, gets the full status after each change. It must not block.
	//
	// Deprecated: use Tell or TellWhole.
	Send func(*agentv1.AppliedStatus)

	// cluster replaces RESTConfig in tests.
	cluster cluster
}

func (c Config) withDefaults() Config {
	if c.Resync == 0 {
		c.Resync = 30 * time.Second
	}
	if c.Settle == 0 {
		c.Settle = 100 * time.Millisecond
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.SealKey == nil {
		c.SealKey = func(context.Context) ([]byte, error) { return nil, nil }
	}
	if c.Routes == nil {
		c.Routes = func(_, _, _ string) split.Status { return split.Status{} }
	}
	c.Namespace = cmp.Or(c.Namespace, v1alpha1.NamespaceSystem)
	return c
}

// Validate says what is missing.
func (c Config) Validate() error {
	if c.RESTConfig == nil && c.cluster == nil {
		return errors.New("the agent cannot apply objects, because it was started without a Kubernetes client configuration (RESTConfig). " +
			"This is a bug in Tripod; please report it")
	}
	return nil
}

// cluster is the member's API as the applier needs it.
type cluster interface {
	objects
	stagedWorkloads
	// watch calls changed for each event on objects of the key's kind that carry the
	// label. Calling it again for the same kind and label does nothing.
	watch(key *agentv1.ObjectKey, label string, changed watcher)
	// expandClaim raises the storage request of a PersistentVolumeClaim to size, and never lowers it.
	expandClaim(ctx context.Context, namespace, name string, size resource.Quantity) error
	// run serves the watches until ctx ends.
	run(ctx context.Context)
}

// watcher is told an object's resource version, or none if it has gone or lost the label.
type watcher func(id identity, version string)

type objects interface {
	// get returns a NotFound error if there is no such object, and errNoKind if
	// the API server does not serve the kind.
	get(ctx context.Context, key *agentv1.ObjectKey) (*unstructured.Unstructured, error)
	// apply is a forced server-side apply as v1alpha1.FieldManager. An object with a
	// uid changes exactly that one; with the resourceVersion onlyCreate it is made, and
	// there is a Conflict if there is one by then. It makes a plain namespace if
	// there is none. A trial changes nothing and returns what would be.
	apply(ctx context.Context, obj *unstructured.Unstructured, trial bool) (*unstructured.Unstructured, error)
	// remove deletes exactly the object that was read (its uid and version).
	remove(ctx context.Context, obj *unstructured.Unstructured) error
	// pods are some of those in a namespace that have the labels.
	pods(ctx context.Context, namespace string, selector labels.Selector) ([]corev1.Pod, error)
	// claims names those that Kubernetes would delete along with the object.
	claims(ctx context.Context, obj *unstructured.Unstructured) ([]string, error)
}

// onlyCreate is a resourceVersion that no object ever has: etcd's first revision is
// that of the empty store. An API server compares it if there is an object, and
// passes over it if there is none.
const onlyCreate = "1"

// Applier applies the merged wishes of all hub members to one cluster. All
// methods may be called concurrently.
type Applier struct {
	config  Config
	cluster cluster
	consent *consent
	queue   *workloop.Queue[identity]
	// podUpdates is nil without a real cluster.
	podUpdates *podupdate.Controller

	mu       sync.Mutex
	ledger   *ledger
	outcomes map[identity]outcome
	// watched are the versions of ordered objects as the watches have last told them.
	watched   map[identity]string
	listeners map[*listener]bool
	active    bool
	// unseen are the objects not looked at since this replica became active.
	unseen map[identity]bool
	// dependents maps a workload to the object that its pod update waits for.
	dependents map[identity]identity
	// baselines holds the last baseline of each staged workload.
	baselines map[identity]portBaseline
	// whole is true once a complete state has come; first is when any has.
	whole bool
	first time.Time
}

// outcome is what became of an order. One of the three is set, and left beside buried
// where a tombstone's object stayed.
type outcome struct {
	object *agentv1.AppliedObject
	buried string
	left   *agentv1.LeftObject
	// version is that of the object in the cluster, if it was looked at.
	version string
	// applied is nil unless the object at that version is as an order wants it.
	applied *applied
	// optedOut means that the object's namespace is not opted in to the hub.
	optedOut bool
}

func (o outcome) equal(other outcome) bool {
	return proto.Equal(o.object, other.object) && o.buried == other.buried && proto.Equal(o.left, other.left)
}

// New returns an Applier that is not active.
func New(config Config) (*Applier, error) {
	config = config.withDefaults()
	if err := config.Validate(); err != nil {
		return nil, err
	}
	a := &Applier{
		config: config, cluster: config.cluster, watched: map[identity]string{}, listeners: map[*listener]bool{},
		ledger: newLedger(config.Seen), outcomes: map[identity]outcome{},
		queue: newQueue(), dependents: map[identity]identity{}, baselines: map[identity]portBaseline{},
	}
	if a.cluster == nil {
		real, err := newKube(config.RESTConfig)
		if err != nil {
			return nil, err
		}
		a.cluster = real
		a.podUpdates = a.newPodUpdates(real.typed)
	}
	a.consent = &consent{cluster: a.cluster, changed: a.namespaceChanged, locks: keymutex.NewHashed(8 * workers)}
	return a, nil
}

// Desired takes in a whole state from any hub member. It is remembered also while this
// replica is not active, so that it can act at once when it becomes so.
func (a *Applier) Desired(state *agentv1.DesiredState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	changed, released, accepted := a.ledger.merge(state)
	if !accepted {
		a.config.Log.Warn("ignored outdated manifests that were sent before the hub's latest recovery",
			"incarnation", state.GetIncarnation(), "revision", state.GetRevision())
		return
	}
	a.orderedLocked(changed, released, state.GetComplete())
}

// Buckets are the digests of the orders that followed members have sent.
func (a *Applier) Buckets() []uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ledger.copy.Sums()
}

// Change takes in changes from the member that is followed. It is false if the agent's copy is not
// the member's afterwards.
func (a *Applier) Change(changes *agentv1.DesiredChanges) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.ledger.copy.change(changes) {
		return false
	}
	if changed, released, accepted := a.ledger.follow(changes.GetOrders()); accepted {
		a.orderedLocked(changed, released, changes.GetOrders().GetComplete())
	}
	return true
}

func (a *Applier) orderedLocked(changed, released []identity, complete bool) {
	for _, id := range released {
		delete(a.outcomes, id)
		delete(a.unseen, id)
		delete(a.watched, id)
		delete(a.dependents, id)
		delete(a.baselines, id)
	}
	a.RecheckPodUpdates(corev1.NamespaceAll)
	a.heardLocked(complete)
	a.touchLocked(released...)
	for _, id := range inOrder(changed) {
		// An object's outcome stands until it was looked at again; another one is of the last order.
		if last, known := a.outcomes[id]; known && last.object == nil {
			delete(a.outcomes, id)
			a.touchLocked(id)
		}
		if a.active {
			a.queue.Add(id)
		}
	}
}

// patience is how long a status waits for a complete state. One may never come:
// the hub may no longer serve a kind that it has placed.
const patience = 10 * time.Second

func (a *Applier) heardLocked(complete bool) {
	if a.first.IsZero() {
		a.first = time.Now()
	}
	if complete && !a.whole {
		a.whole = true
		if a.active {
			a.expectLocked()
		}
	}
}

// expectLocked notes what must be looked at before there is a status to tell.
func (a *Applier) expectLocked() {
	a.unseen = map[identity]bool{}
	for id := range a.ledger.orders {
		if _, known := a.outcomes[id]; !known {
			a.unseen[id] = true
		}
	}
}

// tellableLocked is false while a status would look as if what was not looked at
// yet were not there.
func (a *Applier) tellableLocked() bool {
	if !a.active || a.first.IsZero() {
		return false
	}
	return len(a.unseen) == 0 && (a.whole || time.Since(a.first) >= patience)
}

// SetActive says whether this replica carries out effects. Work under way when
// it is set to false is finished.
func (a *Applier) SetActive(active bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.podUpdates != nil {
		a.podUpdates.SetActive(active)
	}
	became := active && !a.active
	if a.active = active; !became {
		return
	}
	// A copy that was not followed for a while may name objects that the other replica has buried.
	if a.ledger.suspend() {
		a.whole, a.first = false, time.Time{}
	}
	a.outcomes = map[identity]outcome{}
	for l := range a.listeners {
		l.changed = nil
	}
	a.expectLocked()
	a.resyncLocked()
}

// Seen is the highest incarnation and revision seen, for the agent to remember.
func (a *Applier) Seen() Seen {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ledger.seen
}

// Run works until ctx ends. It is called once.
func (a *Applier) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { a.cluster.run(ctx) })
	running.Go(func() { a.resync(ctx) })
	if send := a.config.Send; send != nil {
		running.Go(func() { _ = a.TellWhole(ctx, func(s *agentv1.AppliedStatus) error { send(s); return nil }) }) // It ends only with ctx.
	}
	if a.podUpdates != nil {
		running.Go(func() {
			if err := a.podUpdates.Run(ctx); err != nil {
				a.config.Log.Error("the agent cannot update pods; restart the agent", "error", err)
			}
		})
	}
	defer running.Wait()
	return a.queue.Run(ctx, workers, a.reconcile)
}

func (a *Applier) resync(ctx context.Context) {
	ticker := time.NewTicker(a.config.Resync)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			a.mu.Lock()
			a.resyncLocked()
			a.mu.Unlock()
		}
	}
}

func (a *Applier) resyncLocked() {
	var ids []identity
	for id, o := range a.ledger.orders {
		if a.active && !a.settledLocked(id, o) {
			ids = append(ids, id)
		}
	}
	for _, id := range inOrder(ids) {
		a.queue.Add(id)
	}
	a.touchLocked()
}

// settledLocked is true when the order was applied, and the watch says that nothing has changed
// the object since. A binding is never settled: it depends on its role, too.
func (a *Applier) settledLocked(id identity, o order) bool {
	last := a.outcomes[id]
	return last.applied != nil && !last.applied.waits && last.applied.order.same(o) && last.version == a.watched[id] && id.group != v1alpha1.GroupRights
}

// changed is the watcher of placed objects.
func (a *Applier) changed(id identity, version string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, wanted := a.ledger.orders[id]; wanted {
		a.watched[id] = version
		a.queue.Add(id)
	}
}

// namespaceChanged is called when a namespace may have been lent to the hub, or taken back.
func (a *Applier) namespaceChanged(namespace string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, last := range a.outcomes {
		if id.namespace == namespace {
			last.applied = nil
			a.outcomes[id] = last
			a.queue.Add(id)
		}
	}
}
