package fleetstate

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/syncer/rawjson"
)

type object[T any] interface {
	*T
	metav1.Object
}

// shelf caches the decoded objects of one prefix. It reads and decodes only those that have changed.
type shelf[T any, P object[T]] struct {
	reader Reader
	prefix string

	mu       sync.Mutex
	revision int64
	// generation is 0 until the first read, and grows when any object has changed.
	generation uint64
	// entries are sorted by key. list has the same objects, and is replaced instead of modified, because callers keep it.
	entries []entry[P]
	list    []P
}

type entry[P any] struct {
	key               string
	created, modified int64
	object            P
}

func (s *shelf[T, P]) read(ctx context.Context) (list []P, revision int64, generation uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.generation > 0 && s.reader.Revision() == s.revision {
		return s.list, s.revision, s.generation, nil
	}
	events, revision, err := s.changesLocked(ctx)
	if err == nil {
		err = s.applyLocked(ctx, events)
	}
	if err != nil {
		return nil, 0, 0, err
	}
	s.revision = revision
	return s.list, revision, s.generation, nil
}

// changesLocked returns the events that make the entries current. Without the store's history, it compares all keys.
func (s *shelf[T, P]) changesLocked(ctx context.Context) ([]mvccpb.Event, int64, error) {
	if history, ok := s.reader.(changeReader); ok && s.generation > 0 {
		if events, revision, complete := history.Changes(s.prefix, s.revision); complete {
			return events, revision, nil
		}
	}
	kvs, revision, err := s.reader.Range(ctx, s.prefix)
	if err != nil {
		return nil, 0, err
	}
	var events []mvccpb.Event
	exists := make([]bool, len(s.entries))
	for n, kv := range kvs {
		i, found := s.indexLocked(string(kv.Key))
		if found {
			exists[i] = true
		}
		if !found || s.entries[i].modified != kv.ModRevision {
			events = append(events, mvccpb.Event{Type: mvccpb.PUT, Kv: &kvs[n]})
		}
	}
	for i, e := range s.entries {
		if !exists[i] {
			events = append(events, mvccpb.Event{Type: mvccpb.DELETE, Kv: &mvccpb.KeyValue{Key: []byte(e.key)}})
		}
	}
	return events, revision, nil
}

// applyLocked applies the last event of each key. It changes nothing if one of them cannot be decoded.
func (s *shelf[T, P]) applyLocked(ctx context.Context, events []mvccpb.Event) error {
	if len(events) == 0 && s.generation > 0 {
		return nil
	}
	changed := make(map[string]bool, len(events))
	var written []entry[P]
	for _, event := range slices.Backward(events) {
		key := string(event.Kv.Key)
		if !changed[key] && event.Type == mvccpb.PUT {
			decoded, err := s.decode(ctx, *event.Kv)
			if err != nil {
				return err
			}
			written = append(written, entry[P]{key, event.Kv.CreateRevision, event.Kv.ModRevision, decoded})
		}
		changed[key] = true
	}
	s.entries = append(slices.DeleteFunc(s.entries, func(e entry[P]) bool { return changed[e.key] }), written...)
	slices.SortFunc(s.entries, func(a, b entry[P]) int { return strings.Compare(a.key, b.key) })
	s.list = make([]P, len(s.entries))
	for i, e := range s.entries {
		s.list[i] = e.object
	}
	s.generation++
	return nil
}

func (s *shelf[T, P]) decode(ctx context.Context, kv mvccpb.KeyValue) (P, error) {
	value, err := s.reader.Decrypt(ctx, kv)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt %s at revision %d: %w", kv.Key, kv.ModRevision, err)
	}
	decoded := P(new(T))
	if err := json.Unmarshal(value, decoded, rawjson.Lenient); err != nil {
		return nil, fmt.Errorf("cannot decode %s at revision %d: %w", kv.Key, kv.ModRevision, err)
	}
	decoded.SetResourceVersion(strconv.FormatInt(kv.ModRevision, 10))
	return decoded, nil
}

func (s *shelf[T, P]) indexLocked(key string) (int, bool) {
	return slices.BinarySearchFunc(s.entries, key, func(e entry[P], key string) int { return strings.Compare(e.key, key) })
}

// find returns the object whose key follows the prefix, and the revision that created it. The object is nil if there is none.
func (s *shelf[T, P]) find(ctx context.Context, key string) (P, int64, error) {
	if _, _, _, err := s.read(ctx); err != nil {
		return nil, 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := s.indexLocked(s.prefix + key)
	if !found {
		return nil, 0, nil
	}
	return s.entries[i].object, s.entries[i].created, nil
}
