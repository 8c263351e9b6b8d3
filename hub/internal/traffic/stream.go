package traffic

import (
	"context"
	"maps"
	"slices"

	"tripod.dev/tripod/internal/controller/dirtyset"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// stream is one agent's connection. Feed.mu guards its fields.
type stream struct {
	cluster string
	dirty   *dirtyset.Set
	// synced is true if the agent was sent a snapshot of this incarnation, and every change since.
	synced      bool
	incarnation uint64
	reports     map[string]report
}

// Serve implements session.RouteSource.
func (f *Feed) Serve(ctx context.Context, cluster string, send func(*agentv1.RouteChange) error, reports <-chan *agentv1.RouteReport) error {
	s := &stream{cluster: cluster, dirty: dirtyset.New(), reports: map[string]report{}}
	s.dirty.Add()
	f.mu.Lock()
	f.streams[cluster] = append(f.streams[cluster], s)
	f.mu.Unlock()
	defer f.unregister(s)
	for {
		var err error
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case message := <-reports:
			err = f.accept(s, message)
		case <-s.dirty.Ready():
			err = f.sendBatch(ctx, s, send)
		}
		if err != nil {
			return err
		}
	}
}

func (f *Feed) unregister(s *stream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streams[s.cluster] = slices.DeleteFunc(f.streams[s.cluster], func(other *stream) bool { return other == s }); len(f.streams[s.cluster]) == 0 {
		delete(f.streams, s.cluster)
	}
}

func (f *Feed) sendBatch(ctx context.Context, s *stream, send func(*agentv1.RouteChange) error) error {
	routes, commit := f.takeBatch(s)
	if commit == nil {
		return nil
	}
	for key, r := range routes {
		change := &agentv1.RouteChange{Kind: &agentv1.RouteChange_Removed{Removed: key}}
		if r != nil {
			uid, err := f.config.NamespaceUID(ctx, r.namespace)
			if err != nil {
				return err
			}
			change.Kind = &agentv1.RouteChange_Route{Route: &agentv1.Route{Service: r.encoded, Revision: r.revision, NamespaceUid: string(uid)}}
		}
		if err := send(change); err != nil {
			return err
		}
	}
	return send(&agentv1.RouteChange{Kind: &agentv1.RouteChange_Commit{Commit: commit}})
}

// takeBatch returns the changed routes, with nil for a removed one. The commit is nil before the first list.
func (f *Feed) takeBatch(s *stream) (map[string]*route, *agentv1.RouteCommit) {
	incarnation := f.config.Incarnation()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.revision == 0 {
		return nil, nil
	}
	commit := &agentv1.RouteCommit{Incarnation: incarnation, Revision: f.revision, Snapshot: !s.synced || s.incarnation != incarnation}
	s.synced, s.incarnation = true, incarnation
	keys := s.dirty.Take()
	if commit.Snapshot {
		keys = slices.Collect(maps.Keys(f.routes))
	}
	routes := map[string]*route{}
	for _, key := range keys {
		if r := f.routes[key]; r != nil && slices.Contains(r.clusters, s.cluster) {
			routes[key] = r
		} else if !commit.Snapshot {
			routes[key] = nil
			delete(s.reports, key)
		}
	}
	return routes, commit
}
