package fleetstate

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reader reads the store's state as applied on this member.
type Reader interface {
	// Range returns the keys with prefix and the revision they are of.
	Range(ctx context.Context, prefix string) ([]mvccpb.KeyValue, int64, error)
	// Decrypt returns what a value of Range says.
	Decrypt(ctx context.Context, kv mvccpb.KeyValue) ([]byte, error)
	// Revision is the newest one applied here.
	Revision() int64
}

// changeReader is a Reader that can spare its caller the objects that have not changed. See fsm.State.Changes.
type changeReader interface {
	Changes(prefix string, since int64) (events []mvccpb.Event, revision int64, complete bool)
}

// DefaultPrefix is where the API server keeps Tripod's kinds.
const DefaultPrefix = "/registry/tripod.dev/"

// admissionAge is how old an answer of Admitted may be.
const admissionAge = 250 * time.Millisecond

// Committed reads Datasets and Clusters straight from the local state, below the
// API server and its caches: what it returns is committed, and at least as new
// as the caller asks for. Objects are shared and must not be changed. It is safe
// for concurrent use.
type Committed struct {
	datasets shelf[v1alpha1.Dataset, *v1alpha1.Dataset]
	clusters shelf[v1alpha1.Cluster, *v1alpha1.Cluster]
	// For the gateway's route to applications; see applications.go.
	applications shelf[v1alpha1.Application, *v1alpha1.Application]
	services     shelf[v1alpha1.GlobalService, *v1alpha1.GlobalService]

	clock    Clock
	pledgers Pledgers
	mu       sync.Mutex
	admitted map[string]error
	asked    time.Duration
	roles    roleLedger
	// of is the generation of datasets that roles were computed from.
	of uint64
}

// NewCommitted reads below prefix. Grants say what pledgers names; nil offers no
// pledges.
func NewCommitted(reader Reader, prefix string, clock Clock, pledgers Pledgers) *Committed {
	return &Committed{
		datasets:     shelf[v1alpha1.Dataset, *v1alpha1.Dataset]{reader: reader, prefix: prefix + "datasets/"},
		clusters:     shelf[v1alpha1.Cluster, *v1alpha1.Cluster]{reader: reader, prefix: prefix + "clusters/"},
		applications: shelf[v1alpha1.Application, *v1alpha1.Application]{reader: reader, prefix: prefix + "applications/"},
		services:     shelf[v1alpha1.GlobalService, *v1alpha1.GlobalService]{reader: reader, prefix: prefix + "globalservices/"},

		clock: clock, pledgers: pledgers,
	}
}

// Datasets returns all datasets at one revision, which is the newest applied
// here when the call began.
func (c *Committed) Datasets(ctx context.Context) ([]*v1alpha1.Dataset, int64, error) {
	list, revision, _, err := c.datasets.read(ctx)
	return list, revision, err
}

// Roles returns the table at the newest revision applied here when the call
// began, or a newer one. It must not be changed.
func (c *Committed) Roles(ctx context.Context) (RoleTable, error) {
	datasets, revision, generation, err := c.datasets.read(ctx)
	if err != nil {
		return RoleTable{}, err
	}
	clusters, _, err := c.Clusters(ctx)
	if err != nil {
		return RoleTable{}, err
	}
	terms := Terms{places(clusters), c.pledgers}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case generation < c.of: // another caller has read a newer state meanwhile; nobody counts this one
		var once roleLedger
		once.advance(datasets, terms)
		once.table.Revision, once.table.version = revision, 0
		return once.table, nil
	case generation > c.of || !slices.Equal(terms.Places, c.roles.terms.Places):
		c.roles.advance(datasets, terms)
		c.of = generation
	}
	table := c.roles.table
	table.Revision = revision
	return table, nil
}

// Clusters returns all clusters at one revision.
func (c *Committed) Clusters(ctx context.Context) ([]*v1alpha1.Cluster, int64, error) {
	list, revision, _, err := c.clusters.read(ctx)
	return list, revision, err
}

// GlobalServices returns all global services at one revision.
func (c *Committed) GlobalServices(ctx context.Context) ([]*v1alpha1.GlobalService, error) {
	list, _, _, err := c.services.read(ctx)
	return list, err
}

// Admitted is nil for a cluster that exists and was accepted; else it says what
// to do. The answer may be a quarter of a second old.
func (c *Committed) Admitted(cluster string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.clock(); c.admitted == nil || now-c.asked >= admissionAge {
		clusters, _, _, err := c.clusters.read(context.Background()) // memory and a local file
		if err != nil {
			return fmt.Errorf("cannot read the clusters of the hub: %w", err)
		}
		c.asked, c.admitted = now, map[string]error{}
		for _, cl := range clusters {
			c.admitted[cl.Name] = Admission(cl)
		}
	}
	err, known := c.admitted[cluster]
	if !known {
		return fmt.Errorf("cluster %q is not known to the hub. Register it with `tripodctl join-token %s`", cluster, cluster)
	}
	return err
}

func Admission(c *v1alpha1.Cluster) error {
	if c.Spec.Admission == v1alpha1.AdmissionAccepted && c.DeletionTimestamp == nil {
		return nil
	}
	if c.DeletionTimestamp != nil {
		return fmt.Errorf("cluster %q is not accepted into the hub any more, because its Cluster object is being deleted", c.Name)
	}
	return fmt.Errorf("cluster %q is not accepted into the hub. To admit it, set spec.admission of Cluster %q to Accepted", c.Name, c.Name)
}
