package desired

import (
	"context"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/render"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// wholeBytes is a little less than an agent takes in one message.
	wholeBytes = 15 << 20
	// settle is how long changes are gathered at least.
	settle = 10 * time.Millisecond
)

// Watch streams whole states, for an agent that cannot Follow. Such an agent hears every member
// and orders what they say by one number. So all objects of a placement carry its status.revision,
// and are told only when the templates are those of that revision. The channel is closed when ctx
// ends.
func (r *Renderer) Watch(ctx context.Context, cluster string) <-chan *agentv1.DesiredState {
	out := make(chan *agentv1.DesiredState)
	go func() {
		defer close(out)
		if r.catalog.WaitSynced(ctx) != nil {
			return
		}
		backlog, stop := r.follow(cluster, true)
		defer stop()
		w := &wholes{backlog: backlog, held: map[delta.ID]delta.Order{}}
		for ok := true; ok; ok = w.await(ctx) {
			begun := time.Now()
			states := w.gather()
			pause := time.After(max(settle, 4*time.Since(begun)))
			for _, state := range states {
				select {
				case out <- state:
				case <-ctx.Done():
				}
			}
			select {
			case <-pause:
			case <-ctx.Done():
			}
		}
	}()
	return out
}

// wholes is one such agent.
type wholes struct {
	*backlog
	held map[delta.ID]delta.Order
	told *agentv1.DesiredState // without orders
}

// gather returns the state if it is news. A state that no message holds goes as its changes, in
// parts, none of which is complete.
func (w *wholes) gather() []*agentv1.DesiredState {
	w.orders.stamp = w.orders.stampWhole()
	changed := sets.New[delta.ID]()
	// Any template may be the last one that its placement's other objects have waited for.
	ids := sets.New[delta.ID]()
	for id, more := w.next(); more; id, more = w.next() {
		ids.Insert(id)
	}
	for _, doubted := range w.doubts {
		maps.Copy(ids, doubted)
	}
	for id := range ids {
		if order, sure := w.orderOf(id); sure && !proto.Equal(order, w.held[id]) {
			if w.held[id] = order; order == nil {
				delete(w.held, id)
			}
			changed.Insert(id)
		}
	}
	state := w.orders.header()
	state.Complete = state.Complete && len(w.doubts) == 0
	if len(changed) == 0 && proto.Equal(state, w.told) {
		return nil
	}
	w.told = proto.CloneOf(state)
	for _, order := range w.held {
		delta.Add(state, order)
	}
	if proto.Size(state) <= wholeBytes {
		return []*agentv1.DesiredState{sorted(state)}
	}
	var parts []*agentv1.DesiredState
	size := partBytes
	for id := range changed {
		if size >= partBytes {
			parts, size = append(parts, &agentv1.DesiredState{Incarnation: state.Incarnation, Revision: state.Revision, Fleet: state.Fleet}), 0
		}
		delta.Add(parts[len(parts)-1], w.held[id])
		size += proto.Size(w.held[id])
	}
	return parts
}

// stampWhole returns an orders.stamp that looks at each decision once.
func (o *orders) stampWhole() func(*v1alpha1.Placement, *unstructured.Unstructured) (int64, bool) {
	decided := map[*v1alpha1.Placement]sets.Set[*unstructured.Unstructured]{}
	return func(p *v1alpha1.Placement, template *unstructured.Unstructured) (int64, bool) {
		if decided[p] == nil {
			var versions render.Versions
			decided[p] = sets.New[*unstructured.Unstructured]()
			for _, entry := range o.catalog.Placed(p) {
				if t := o.catalog.Template(entry.TemplateReference); t != nil && entry.StagedVersion == 0 {
					versions.Toggle(t)
					decided[p].Insert(t)
				}
			}
			if p.Status.Basis != nil && versions.String() != p.Status.Digest {
				clear(decided[p])
			}
		}
		return p.Status.Revision, decided[p].Has(template)
	}
}
