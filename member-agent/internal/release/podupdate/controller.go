package podupdate

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/internal/controller/workloop"
)

const (
	workers     = 8
	passTimeout = 30 * time.Second
	// messageInterval limits the results that differ only in what the update waits for. Each causes status writes in the hub.
	messageInterval = time.Second
)

// Controller runs the pod updates of a cluster while its agent replica is active. It is safe for concurrent use.
type Controller struct {
	config Config
	// The zero Key in the queue only loads the records.
	queue   *workloop.Queue[Key]
	watches *watches

	mu sync.Mutex
	// activation counts the calls of SetActive that changed active.
	activation int
	active     bool
	// entries is nil until the records of this activation are loaded.
	entries map[Key]*entry
}

// entry is what the applier and the worker of an update share. Only the worker uses update.
type entry struct {
	id       string
	uid      types.UID
	manifest *unstructured.Unstructured
	// request is nil after a restart, until the hub has sent the workload. result is nil until request has been processed.
	request *Request
	result  *Result
	update  *update
	// reportedMessage and reportedAt describe the last call of Config.Changed.
	reportedMessage string
	reportedAt      time.Time
}

// New returns an inactive Controller. The caller must call Run.
func New(config Config) *Controller {
	c := &Controller{config: config, queue: workloop.New[Key]("pod-updates", workloop.DefaultBackoff)}
	c.watches = &watches{client: config.Client, changed: c.Recheck, namespaces: map[string]*namespaceCache{}}
	return c
}

// Run works until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	defer c.watches.stop()
	return c.queue.Run(ctx, workers, c.reconcile)
}

// SetActive does not block. A pass that is running finishes.
func (c *Controller) SetActive(active bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active == active {
		return
	}
	for key := range c.entries { // The workers stop the watches.
		c.queue.Add(key)
	}
	c.active, c.activation, c.entries = active, c.activation+1, nil
	c.queue.Add(Key{})
}

// Recheck queues the updates in a namespace, or in all namespaces if it is empty. It does not block.
func (c *Controller) Recheck(namespace string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.entries {
		if namespace == metav1.NamespaceAll || namespace == key.Namespace {
			c.queue.Add(key)
		}
	}
}

// load reads the records once for each activation.
func (c *Controller) load(ctx context.Context) error {
	c.mu.Lock()
	activation, needed := c.activation, c.active && c.entries == nil
	c.mu.Unlock()
	if !needed {
		return nil
	}
	secrets, err := c.config.Client.CoreV1().Secrets(c.config.Namespace).List(ctx, metav1.ListOptions{LabelSelector: recordLabels.String()})
	if err != nil {
		return fmt.Errorf("cannot list the pod updates in progress: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.activation != activation || c.entries != nil {
		return nil
	}
	c.entries = map[Key]*entry{}
	for _, secret := range secrets.Items {
		if r, err := decodeRecord(&secret); err != nil {
			c.config.Log.Error("a stored pod update is corrupt, so its workload may stay paused", "error", err)
		} else {
			c.addLocked(r).update.store.stored = &secret
		}
	}
	return nil
}

func (c *Controller) addLocked(r record) *entry {
	c.entries[r.Key] = &entry{id: r.State.ID, uid: r.UID, manifest: r.Desired.Manifest, update: newUpdate(c.config, r)}
	c.queue.Add(r.Key)
	return c.entries[r.Key]
}

func (c *Controller) reconcile(ctx context.Context, key Key) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	err := c.load(ctx)
	if err == nil {
		err = c.advance(ctx, key)
	}
	if err != nil && !apierrors.IsConflict(err) && c.queue.NumRequeues(key) == 1 {
		c.config.Log.Warn("cannot update the pods of a workload; the agent will retry", "workload", key.String(), "error", err)
	}
	return err
}

func (c *Controller) advance(ctx context.Context, key Key) error {
	var request *Request
	c.mu.Lock()
	e := c.entries[key]
	if e != nil {
		request = e.request
	}
	c.mu.Unlock()
	if e == nil {
		c.watches.release(key)
		return nil
	}
	p := &pass{update: e.update, now: time.Now()}
	err := c.runPass(ctx, p, request)
	if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) { // These two only mean that the cache is behind.
		p.result = &Result{Message: err.Error(), Stuck: true, Status: p.status}
	}
	if p.recheckAfter > 0 {
		c.queue.AddAfter(key, time.Until(p.now.Add(p.recheckAfter)))
	}
	if p.again || p.finished {
		c.queue.Add(key)
	}
	if c.report(e, request, p) {
		c.config.Changed(key)
	}
	p.recordEvents(ctx)
	return err
}

// runPass turns a panic into a failure of one update. The update is stored, so the agent would otherwise crash again
// after each restart, and the cluster's primaries would lose their leases.
func (c *Controller) runPass(ctx context.Context, p *pass, request *Request) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			c.config.Log.Error("the agent panicked while updating pods; report this bug", "workload", p.Key.String(), "panic", cause, "stack", string(debug.Stack()))
			err = fmt.Errorf("the agent panicked while updating the pods (%v). Report this bug with the agent's log", cause)
		}
	}()
	if p.cache, err = c.watches.acquire(ctx, p.Key); err != nil {
		return err
	}
	return p.run(ctx, request)
}

// report stores the result of a pass, and reports whether the applier must read it.
func (c *Controller) report(e *entry, request *Request, p *pass) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := e.result
	switch e.id = p.State.ID; {
	case c.entries[p.Key] != e:
		return false
	case p.finished: // If a newer request has arrived, the applier submits it again.
		delete(c.entries, p.Key)
		return true
	case p.result == nil || e.request != request:
		return false
	}
	urgent := last == nil || (last.Message == "") != (p.result.Message == "") || last.Stuck != p.result.Stuck || !proto.Equal(last.Status, p.result.Status)
	if e.result = p.result; !urgent && e.reportedMessage == p.result.Message {
		return false
	}
	if left := messageInterval - p.now.Sub(e.reportedAt); !urgent && left > 0 {
		e.reportedMessage = "" // The applier may read the result meanwhile, so a later pass must report it in any case.
		c.queue.AddAfter(p.Key, left)
		return false
	}
	e.reportedMessage, e.reportedAt = p.result.Message, p.now
	return true
}
