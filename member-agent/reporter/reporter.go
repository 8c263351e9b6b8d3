// Package reporter shows each hub member what is in this cluster: it watches
// every synced resource that the API server serves, holds the objects once, and
// streams them, with the cluster's facts, to any number of hub members.
//
// The objects are cut before they are held (syncer/view): no managed fields, no
// secret values. They are held packed (syncer/pack).
package reporter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/view"
)

// Config of a Reporter. Zero values have the defaults said here.
type Config struct {
	// RESTConfig reaches the cluster's own API server. Its rate limits are
	// replaced: the API server's own fairness limits the reporter.
	RESTConfig *rest.Config
	// Selection of the synced resources.
	Selection view.Selection
	// Namespace is the agent's, where its Services for other clusters are.
	Namespace string
	// Probes returns the results of probing other agents. If it is nil, the facts omit the agent.
	Probes func() []*agentv1.PeerProbe
	// RediscoverEvery bounds how long a newly served resource goes unseen when
	// nothing announced it; 30 s. CustomResourceDefinitions announce theirs.
	RediscoverEvery time.Duration
	// FactsEvery is the least time between two reports of the cluster's facts
	// and of the ages of resources that cannot be watched; 2 s.
	FactsEvery time.Duration
	// KeepDeletes is how many deletions per resource a slow stream may lag
	// behind before the resource is sent anew; 1000.
	KeepDeletes int
	// Batch bounds one message; 256 objects, 128 KiB.
	Batch  syncer.Limit
	Logger *slog.Logger
	Clock  clock.WithTicker

	discovery discoverer
}

func (c Config) withDefaults() Config {
	if c.RediscoverEvery == 0 {
		c.RediscoverEvery = 30 * time.Second
	}
	if c.FactsEvery == 0 {
		c.FactsEvery = 2 * time.Second
	}
	if c.KeepDeletes == 0 {
		c.KeepDeletes = 1000
	}
	if c.Batch == (syncer.Limit{}) {
		c.Batch = syncer.Limit{Objects: 256, Bytes: 128 << 10}
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Clock == nil {
		c.Clock = clock.RealClock{}
	}
	return c
}

// Validate reports what cannot work.
func (c Config) Validate() error {
	if c.RESTConfig == nil {
		return errors.New("the agent cannot report the cluster's objects, because it was started without a Kubernetes client configuration (RESTConfig). " +
			"This is a bug in Tripod; please report it")
	}
	if c.Batch.Objects < 0 || c.Batch.Bytes < 0 || c.KeepDeletes < 0 {
		return errors.New("the agent cannot report the cluster's objects, because it was started with a negative batch size or history limit. " +
			"This is a bug in Tripod; please report it")
	}
	return nil
}

// Reporter is safe for concurrent use.
type Reporter struct {
	config Config
	client rest.Interface
	ledger *ledger
	facts  *factsheet
	// rediscover holds a token when something announced new resources.
	rediscover chan struct{}
}

// New makes a Reporter; Run makes it work.
func New(config Config) (*Reporter, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config = config.withDefaults()
	client, err := config.connect()
	if err != nil {
		return nil, err
	}
	ledger := newLedger(config.KeepDeletes, config.Clock)
	facts := newFactsheet()
	facts.namespace, facts.probes = config.Namespace, config.Probes
	return &Reporter{
		config:     config,
		client:     client,
		ledger:     ledger,
		facts:      facts,
		rediscover: make(chan struct{}, 1),
	}, nil
}

func (c *Config) connect() (rest.Interface, error) {
	rc := rest.CopyConfig(c.RESTConfig)
	rc.QPS, rc.Burst = -1, 0
	// The watches are many and small: a half-open connection is found by
	// HTTP/2 pings, so no timeout is set here.
	rc.Timeout = 0
	// Inside a cluster gzip costs both sides more than the bytes do.
	rc.DisableCompression = true
	client, err := rest.UnversionedRESTClientFor(dynamic.ConfigFor(rc))
	if err != nil {
		return nil, fmt.Errorf("cannot create the client for lists and watches: %w", err)
	}
	if c.discovery == nil {
		if c.discovery, err = discovery.NewDiscoveryClientForConfig(rc); err != nil {
			return nil, fmt.Errorf("cannot create the discovery client: %w", err)
		}
	}
	return client, nil
}

// Run watches the cluster until ctx ends, and returns when everything that it
// started has ended. It retries for ever: an API server that is away makes the
// picture old, not empty.
func (r *Reporter) Run(ctx context.Context) error {
	watches := newWatches(r)
	defer watches.stop()
	rediscover := r.config.Clock.NewTicker(r.config.RediscoverEvery)
	defer rediscover.Stop()
	facts := r.config.Clock.NewTicker(r.config.FactsEvery)
	defer facts.Stop()
	found := r.discover(ctx, watches)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-facts.C():
			if !found {
				found = r.discover(ctx, watches)
			}
			if r.facts.publish() {
				r.ledger.wake()
			}
		case <-r.rediscover:
			found = r.discover(ctx, watches)
		case <-rediscover.C():
			found = r.discover(ctx, watches)
		}
	}
}
