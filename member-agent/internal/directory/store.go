// Package directory keeps the agent's copy of the hub's directory: the addresses of other agents
// and the DNS records. The copy is persisted, so that an agent can restart while the hub is down.
package directory

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	configMapName = "tripod-agent-directory"
	dataKey       = "directory.pb.gz"
	// maxBytes bounds the uncompressed directory.
	maxBytes = 16 << 20
	// writeInterval is the minimum time between two writes of the ConfigMap.
	writeInterval = time.Second
)

// Store is safe for concurrent use.
type Store struct {
	configMaps typedcorev1.ConfigMapInterface
	log        *slog.Logger
	dirty      chan struct{}

	mu      sync.Mutex
	current *agentv1.Directory
	changed func(*agentv1.Directory)
}

// NewStore returns an empty store that persists to the agent's namespace.
func NewStore(configMaps typedcorev1.ConfigMapInterface, log *slog.Logger) *Store {
	return &Store{configMaps: configMaps, log: log, dirty: make(chan struct{}, 1), changed: func(*agentv1.Directory) {}}
}

// Load reads the persisted directory. A missing or corrupt one counts as none, because the hub
// replaces it.
func (s *Store) Load(ctx context.Context) error {
	stored, err := s.configMaps.Get(ctx, configMapName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read ConfigMap %s: %w", configMapName, err)
	}
	directory, err := decode(stored)
	if err != nil {
		s.log.Warn("ignoring the corrupt ConfigMap that caches DNS records and other agents' addresses", "name", configMapName, "error", err)
		return nil
	}
	s.Update(directory)
	return nil
}

// OnChange calls changed with the current directory, if any, and with each later one, in order.
// changed must not call the store.
func (s *Store) OnChange(changed func(*agentv1.Directory)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed = changed; s.current != nil {
		changed(s.current)
	}
}

// Version is nil while the store is empty.
func (s *Store) Version() *agentv1.DirectoryVersion { return s.get().GetVersion() }

func (s *Store) get() *agentv1.Directory {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// Update replaces the directory by a newer one, which must not be modified afterwards.
func (s *Store) Update(directory *agentv1.Directory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delta.Supersedes(directory.GetVersion(), s.current.GetVersion()) {
		s.current = directory
		s.changed(directory)
		s.markDirty()
	}
}

func (s *Store) markDirty() {
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}

// Run persists each change until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.dirty:
		}
		if err := s.persist(ctx); err != nil && ctx.Err() == nil {
			if !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
				s.log.Warn("cannot cache DNS records and other agents' addresses in a ConfigMap; retrying", "name", configMapName, "error", err)
			}
			s.markDirty()
		}
		if err := retry.Sleep(ctx, writeInterval); err != nil {
			return err
		}
	}
}

func (s *Store) persist(ctx context.Context) error {
	directory := s.get()
	data, err := encode(directory)
	if err != nil {
		return err
	}
	stored, err := s.configMaps.Get(ctx, configMapName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		_, err = s.configMaps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: configMapName}, BinaryData: data}, metav1.CreateOptions{})
		return err
	}
	if err != nil {
		return err
	}
	// The other replica may have written the same directory or a newer one.
	if old, err := decode(stored); err == nil && !delta.Supersedes(directory.GetVersion(), old.GetVersion()) {
		return nil
	}
	stored.BinaryData = data
	_, err = s.configMaps.Update(ctx, stored, metav1.UpdateOptions{})
	return err
}

func encode(directory *agentv1.Directory) (map[string][]byte, error) {
	plain, err := proto.Marshal(directory)
	if err != nil {
		return nil, err
	}
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err = writer.Write(plain)
	err = errors.Join(err, writer.Close())
	return map[string][]byte{dataKey: compressed.Bytes()}, err
}

func decode(stored *corev1.ConfigMap) (*agentv1.Directory, error) {
	reader, err := gzip.NewReader(bytes.NewReader(stored.BinaryData[dataKey]))
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(io.LimitReader(reader, maxBytes))
	if err != nil {
		return nil, err
	}
	directory := &agentv1.Directory{}
	return directory, proto.Unmarshal(plain, directory)
}
