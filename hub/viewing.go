package hub

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/storage/value"

	"tripod.dev/tripod/hub/view"
)

// viewFolder, in the data folder, keeps the view over a restart.
const viewFolder = "view"

// viewLoadLimit bounds how long a member's start waits for the view's files.
const viewLoadLimit = 10 * time.Second

// ViewConfig bounds the history of the view.
type ViewConfig struct {
	// History is how far back a search can ask; default 6h.
	History metav1.Duration `json:"history,omitempty,omitzero"`
	// HistoryMemory bounds the memory of that; default 128Mi.
	HistoryMemory *resource.Quantity `json:"historyMemory,omitempty"`
}

func (c ViewConfig) validate() error {
	var wrong []error
	if history := c.History.Duration; history != 0 && history < time.Minute {
		wrong = append(wrong, fmt.Errorf("view.history is %v, which is too short. Use at least 1m, or omit it for the default of 6h", history))
	}
	if memory := c.HistoryMemory; memory != nil && memory.Value() < 1<<20 {
		wrong = append(wrong, fmt.Errorf("view.historyMemory is %v, which is too small. Use at least 1Mi, or omit it for the default of 128Mi", memory))
	}
	return errors.Join(wrong...)
}

// fileKeys wrap the keys of a member's own files, which so are encrypted wherever Secrets are.
func (m *keys) fileKeys() value.Transformer {
	return m.box.Transformers().TransformerForResource(corev1.Resource("secrets"))
}

// openView makes the view of what this member knew when it stopped.
func (m *endpoints) openView(ctx context.Context) (err error) {
	config := view.Config{
		Expected: m.senses.expected, Past: m.config.View.History.Duration,
		Folder: filepath.Join(m.config.DataDir, viewFolder), Keys: m.fileKeys(),
		ReadAgain: func(cluster string) { m.sessions.ReadViewAgain(cluster) }, Logger: m.logger,
	}
	if memory := m.config.View.HistoryMemory; memory != nil {
		config.PastBytes = memory.Value()
	}
	if m.senses.view, err = view.New(config); err != nil {
		return fmt.Errorf("cannot create the combined view of all clusters: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, viewLoadLimit)
	defer cancel()
	m.senses.view.Load(ctx)
	return m.senses.view.Register(m.metrics)
}

// places are the regions and centers of the committed Clusters.
func (s *senses) places() map[string]view.Place {
	clusters, _, _ := s.committed.Clusters(context.Background()) // without them nothing has a place
	places := make(map[string]view.Place, len(clusters))
	for _, c := range clusters {
		places[c.Name] = view.Place{Region: c.Spec.Region, Center: c.Spec.Center}
	}
	return places
}
