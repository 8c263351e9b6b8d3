// Package directory derives from a member's committed state what each agent needs while the hub
// is down: the addresses of the agents that it shares a dataset with, and the DNS records.
package directory

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// pollTimeout bounds a long poll. An agent that got its directory from another member meanwhile
// then asks again with that version.
const pollTimeout = 30 * time.Second

// Fleet reads the state that is applied on this member.
type Fleet interface {
	Clusters(ctx context.Context) ([]*v1alpha1.Cluster, int64, error)
	Datasets(ctx context.Context) ([]*v1alpha1.Dataset, int64, error)
}

// Config of a Publisher. All fields are required.
type Config struct {
	Fleet Fleet
	// Applied returns the incarnation and revision of this member's state.
	Applied func() (incarnation uint64, revision int64)
	// DNS returns the records, or nil if this member serves no DNS.
	DNS func(ctx context.Context) (*agentv1.DNSZones, error)
	// Interval is how often the state is checked for changes.
	Interval time.Duration
	Log      *slog.Logger
}

// Publisher answers the agents' long polls. It is safe for concurrent use.
type Publisher struct {
	config Config

	mu sync.Mutex
	// directories by cluster are replaced, never modified.
	directories map[string]*agentv1.Directory
	// changed is closed when the content of any directory changes.
	changed chan struct{}
}

// NewPublisher returns a Publisher that has no directories until it is run.
func NewPublisher(config Config) *Publisher {
	return &Publisher{config: config, changed: make(chan struct{})}
}

// Run keeps the directories current until ctx ends.
func (p *Publisher) Run(ctx context.Context) error {
	var published int64
	for {
		if incarnation, revision := p.config.Applied(); revision != published {
			if err := p.refresh(ctx, incarnation, revision); err != nil {
				p.config.Log.Debug("cannot refresh the peer addresses and DNS records that agents use while the hub is down", "error", err)
			} else {
				published = revision
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-retry.NextTick(p.config.Interval):
		}
	}
}

// refresh reads state that is at least as new as revision.
func (p *Publisher) refresh(ctx context.Context, incarnation uint64, revision int64) error {
	clusters, _, clustersErr := p.config.Fleet.Clusters(ctx)
	datasets, _, datasetsErr := p.config.Fleet.Datasets(ctx)
	zones, zonesErr := p.config.DNS(ctx)
	if err := errors.Join(clustersErr, datasetsErr, zonesErr); err != nil {
		return err
	}
	zonesDigest, err := digest(nil, zones)
	if err != nil {
		return err
	}
	directories := map[string]*agentv1.Directory{}
	for cluster, peers := range peersByCluster(clusters, datasets) {
		sum, err := digest(zonesDigest, &agentv1.Directory{Peers: peers})
		if err != nil {
			return err
		}
		directories[cluster] = &agentv1.Directory{
			Version: &agentv1.DirectoryVersion{Incarnation: incarnation, Revision: revision, Digest: sum}, Peers: peers, Dns: zones,
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.EqualFunc(directories, p.directories, sameContent) {
		close(p.changed)
		p.changed = make(chan struct{})
	}
	p.directories = directories
	return nil
}

func sameContent(a, b *agentv1.Directory) bool {
	return slices.Equal(a.GetVersion().GetDigest(), b.GetVersion().GetDigest())
}

func digest(prefix []byte, message proto.Message) ([]byte, error) {
	data, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(slices.Clone(prefix), message)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the peer addresses and DNS records for an agent: %w", err)
	}
	sum := sha256.Sum256(data)
	return sum[:], nil
}

// peersByCluster has an entry for every cluster, with the clusters that share a dataset with it.
func peersByCluster(clusters []*v1alpha1.Cluster, datasets []*v1alpha1.Dataset) map[string][]*agentv1.PeerAgent {
	agents, shared := map[string]*agentv1.PeerAgent{}, map[string]map[string]bool{}
	for _, c := range clusters {
		agents[c.Name], shared[c.Name] = &agentv1.PeerAgent{Cluster: c.Name, Addresses: c.AgentAddresses()}, map[string]bool{}
	}
	for _, d := range datasets {
		for _, a := range d.Spec.Members {
			for _, b := range d.Spec.Members {
				if a.Cluster != b.Cluster && agents[a.Cluster] != nil && agents[b.Cluster] != nil {
					shared[a.Cluster][b.Cluster] = true
				}
			}
		}
	}
	peers := make(map[string][]*agentv1.PeerAgent, len(clusters))
	for cluster, names := range shared {
		peers[cluster] = nil
		for _, name := range slices.Sorted(maps.Keys(names)) {
			peers[cluster] = append(peers[cluster], agents[name])
		}
	}
	return peers
}

// Await implements session.DirectorySource.
func (p *Publisher) Await(ctx context.Context, cluster string, current *agentv1.DirectoryVersion) *agentv1.Directory {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for {
		p.mu.Lock()
		directory, changed := p.directories[cluster], p.changed
		p.mu.Unlock()
		if delta.Supersedes(directory.GetVersion(), current) {
			return directory
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
