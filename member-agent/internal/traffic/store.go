package traffic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const routeKey = "route.json"

var (
	storeLabels = map[string]string{"app.kubernetes.io/name": "tripod-agent", "app.kubernetes.io/component": "route"}

	errSuperseded = errors.New("this version of the route is outdated, and another agent pod has already stored a newer version")
)

// store keeps each route in a ConfigMap, which is written before the route's objects and deleted after them.
// So a restarted agent works without the hub, never applies an older route, and knows what to clean up.
// Calls for one route must not overlap.
type store struct {
	client    client.Client
	namespace string
	// entries maps a route's key to its storeEntry.
	entries sync.Map
}

type storeEntry struct {
	route *route
	// resourceVersion is empty after a failed write, whose outcome is unknown.
	resourceVersion string
}

func (s *store) load(ctx context.Context, log *slog.Logger) (map[string]*route, error) {
	var list corev1.ConfigMapList
	if err := s.client.List(ctx, &list, client.InNamespace(s.namespace), client.MatchingLabels(storeLabels)); err != nil {
		return nil, fmt.Errorf("cannot list the stored routes: %w", err)
	}
	routes := map[string]*route{}
	for _, stored := range list.Items {
		r, err := decodeStored(&stored)
		if err != nil {
			log.Warn("the agent's saved copy of a traffic route is corrupt; routing stays unchanged until the hub resends the route",
				"configMap", stored.Name, "error", err)
			continue
		}
		routes[r.key()] = r
		s.entries.Store(r.key(), storeEntry{r, stored.ResourceVersion})
	}
	return routes, nil
}

func decodeStored(stored *corev1.ConfigMap) (*route, error) {
	r := &route{}
	if err := json.Unmarshal([]byte(stored.Data[routeKey]), r); err != nil {
		return nil, err
	}
	return r, r.decode()
}

func (s *store) get(key string) storeEntry {
	value, _ := s.entries.Load(key)
	entry, _ := value.(storeEntry)
	return entry
}

func (s *store) configMap(r *route) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: reconcile.ObjectName("route", r.service.Namespace, r.service.Name)}}
}

func (s *store) save(ctx context.Context, r *route) error {
	last := s.get(r.key())
	if last.resourceVersion != "" && r.equivalent(last.route) {
		return nil
	}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	object := s.configMap(r)
	if object.ResourceVersion = last.resourceVersion; object.ResourceVersion == "" {
		if err := s.client.Get(ctx, client.ObjectKeyFromObject(object), object); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("cannot read ConfigMap %s: %w", object.Name, err)
		}
		switch stored, err := decodeStored(object); {
		case err != nil:
		case stored.key() != r.key(): // The name's hash is short enough for a team to search for a collision.
			return reconcile.Failed("NameTaken", "ConfigMap %s/%s already stores the route of another GlobalService. Rename this GlobalService",
				s.namespace, object.Name)
		case r.Version.before(stored.Version):
			return errSuperseded
		}
	}
	object.Labels, object.Data = maps.Clone(storeLabels), map[string]string{routeKey: string(data)}
	s.entries.Store(r.key(), storeEntry{route: r})
	if object.ResourceVersion == "" {
		err = s.client.Create(ctx, object)
	} else {
		err = s.client.Update(ctx, object)
	}
	if err != nil {
		return fmt.Errorf("cannot store the route in ConfigMap %s: %w", object.Name, err)
	}
	s.entries.Store(r.key(), storeEntry{r, object.ResourceVersion})
	return nil
}

func (s *store) delete(ctx context.Context, r *route) error {
	if err := s.client.Delete(ctx, s.configMap(r)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot delete the stored route: %w", err)
	}
	s.entries.Delete(r.key())
	return nil
}
