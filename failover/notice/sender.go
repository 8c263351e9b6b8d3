// Package notice sends the notices of runs and isolations as signed CloudEvents, each until its
// address has taken it. It runs on the leader beside the engine, and no run waits for it.
package notice

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
)

// SecretType is the type of a Secret of tripod-system that names an address.
const SecretType = "tripod.dev/notices"

// Pace of the sender.
const (
	lookEvery    = 500 * time.Millisecond
	longestPause = time.Minute
)

// Config of a Sender.
type Config struct {
	// Hub has all rights.
	Hub kubernetes.Interface
	// Runs returns the committed runs, which nobody changes.
	Runs func(context.Context) ([]*v1alpha1.RecoveryRun, error)
	// Feed lists and watches a kind. Without it, no notices about isolations are sent.
	Feed func(client.Object) (cache.ListerWatcher, error)
	// Dialer refuses the addresses that hooks may not call either.
	Dialer     net.Dialer
	Registerer prometheus.Registerer
	Log        *slog.Logger
}

// Sender has one courier for each address, so that no address waits for another.
type Sender struct {
	cfg      Config
	pending  *prometheus.GaugeVec
	attempts *prometheus.CounterVec
}

// New makes a Sender.
func New(cfg Config) (*Sender, error) {
	s := &Sender{cfg: cfg,
		pending: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tripod_notices_pending", Help: "Notifications that a webhook has not accepted yet."},
			[]string{"address"}),
		attempts: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tripod_notice_attempts_total",
			Help: "Delivery attempts, by whether the webhook accepted the notification."},
			[]string{"address", "taken"})}
	return s, errors.Join(cfg.Registerer.Register(s.pending), cfg.Registerer.Register(s.attempts))
}

// Run sends until ctx ends, and has then nothing left in work.
func (s *Sender) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	var isolations cache.SharedInformer
	if s.cfg.Feed != nil {
		feed, err := s.cfg.Feed(&v1alpha1.Isolation{})
		if err != nil {
			return fmt.Errorf("cannot watch the isolations: %w", err)
		}
		isolations = cache.NewSharedInformer(feed, &v1alpha1.Isolation{}, 0)
		running.Go(func() { isolations.RunWithContext(ctx) })
	}
	secrets := coreinformers.NewFilteredSecretInformer(s.cfg.Hub, v1alpha1.NamespaceSystem, 0, nil, func(o *metav1.ListOptions) {
		o.FieldSelector = "type=" + SecretType
	})
	running.Go(func() { secrets.RunWithContext(ctx) })
	couriers := map[*corev1.Secret]func(){} // the informer has a new object for each change
	for retry.Sleep(ctx, retry.UntilTick(lookEvery)) == nil {
		present := secrets.GetStore().List()
		for secret, stop := range couriers {
			if !slices.Contains(present, any(secret)) {
				stop()
				delete(couriers, secret)
			}
		}
		for _, object := range present {
			if secret := object.(*corev1.Secret); couriers[secret] == nil {
				ctx, cancel := context.WithCancel(ctx)
				ended := make(chan struct{})
				couriers[secret] = func() { cancel(); <-ended }
				running.Go(func() { defer close(ended); (&courier{Sender: s, secret: secret, isolations: isolations}).run(ctx) })
			}
		}
	}
	return nil
}
