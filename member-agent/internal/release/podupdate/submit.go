package podupdate

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/rand"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var errInactive = errors.New("this agent pod has stopped updating pods, because it is not the active agent pod")

// withEntries calls do with the lock held, after the records are loaded.
func (c *Controller) withEntries(ctx context.Context, do func()) error {
	if err := c.load(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		return errInactive
	}
	do()
	return nil
}

// Manifest returns the newest manifest of a workload's update, or nil if there is no update. It must not be modified.
func (c *Controller) Manifest(ctx context.Context, key Key) (manifest *unstructured.Unstructured, _ error) {
	err := c.withEntries(ctx, func() {
		if e := c.entries[key]; e != nil {
			manifest = e.manifest
		}
	})
	return manifest, err
}

// InProgress reports whether the update with an ID, as in split.LabelPodUpdate, is unfinished.
func (c *Controller) InProgress(ctx context.Context, id string) (found bool, _ error) {
	err := c.withEntries(ctx, func() {
		for _, e := range c.entries {
			found = found || e.id == id
		}
	})
	return found, err
}

// Submit passes a request to the workload's update, and returns its progress without waiting. It returns nil if there
// is no update. The caller must not submit a manifest that is older than that of Manifest.
func (c *Controller) Submit(ctx context.Context, key Key, request *Request) (result *Result, _ error) {
	err := c.withEntries(ctx, func() {
		e := c.entries[key]
		if e == nil {
			return
		}
		if result = (&Result{Message: "the agent is starting to update the pods"}); e.uid != request.Manifest.GetUID() {
			return // The update of a deleted workload with this name ends first.
		}
		if last := e.request; last == nil || last.MissingDependency != request.MissingDependency || !proto.Equal(last.Update, request.Update) ||
			!reflect.DeepEqual(last.Manifest, request.Manifest) || !slices.Equal(last.Ports, request.Ports) {
			e.request, e.manifest, e.result = request, request.Manifest, nil
			c.queue.Add(key)
		}
		result = cmp.Or(e.result, result)
	})
	return result, err
}

// Start begins an update after Submit has returned nil. It returns nil if the request replaces no pod, so that the
// caller can apply the manifest. Calls of Start and Submit for one workload must not overlap.
func (c *Controller) Start(ctx context.Context, key Key, request *Request, live *unstructured.Unstructured) (*Result, error) {
	current, err := decodeWorkload(live)
	if err != nil {
		return nil, err
	}
	r := record{Key: key, UID: live.GetUID(), Base: newTemplate("", current.template)}
	r.State = plan.State{ID: rand.String(10), Origin: r.Base.Version}
	if r.Desired, err = request.decode(r.Desired.Policy); err != nil {
		return nil, err
	}
	if r.Desired.Candidate == nil && !current.mustLeaveZero(request.Manifest) {
		if current.replicas == 0 && current.status.replicas == 0 {
			return nil, nil
		}
		// If the dry run fails, the update reports that, and still applies the replica count.
		if base, err := resolve(ctx, c.config, request.Manifest); err == nil && !request.Update.GetRetire() {
			if r.Base = base; base.Version == r.State.Origin {
				return nil, nil
			}
		}
	}
	err = c.withEntries(ctx, func() { c.addLocked(r).update.wrote(current.object) })
	if err != nil {
		return nil, err
	}
	c.config.Log.Info("starting to update the pods of a workload", "workload", key.String())
	return c.Submit(ctx, key, request)
}

// SteadyStatus describes a workload that has no update.
func SteadyStatus(live *unstructured.Unstructured) *agentv1.PodUpdateStatus {
	w, err := decodeWorkload(live)
	if err != nil {
		return nil
	}
	base := &agentv1.PodSet{Selector: w.selector.String(), Ready: min(w.status.available, w.status.updated)}
	if int(w.status.updated) == w.replicas {
		base.Hosts = w.hosts()
	}
	return &agentv1.PodUpdateStatus{Replicas: int32(w.replicas), Base: base, Hosts: w.hosts()}
}
