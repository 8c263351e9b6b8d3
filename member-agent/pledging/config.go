package pledging

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/lease"
)

// Identity is the agent's own, as it is at each connection.
type Identity interface {
	// ServingCertificate names this cluster's agent; it is shown to both sides.
	ServingCertificate() (*tls.Certificate, error)
	// Authority is the hub's CA.
	Authority() *x509.CertPool
}

// Config of an agent replica's pledges.
type Config struct {
	Cluster string
	// Replicas is HOST:PORT; the host resolves to every replica of this cluster's
	// agent. A replica that is not active passes questions on to the others.
	Replicas string
	Identity Identity
	// Record is shared by the replicas of the agent.
	Record Record
	// Tenure is true while no other replica can be the active one. It is asked at
	// the moment in which a pledge is given.
	Tenure func() bool
	// Lease are the fleet's times until a grant has told its TTL.
	Lease lease.Config
	// Clock goes on while the machine is suspended; default: since boot.
	Clock func() time.Duration
	Log   *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.Lease == (lease.Config{}) {
		c.Lease = lease.LAN()
	}
	if c.Clock == nil {
		c.Clock = func() time.Duration { return time.Duration(guard.BootClock()) }
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate names the first thing that cannot work.
func (c Config) Validate() error {
	switch {
	case c.Cluster == "":
		return errors.New("the agent cannot contact other clusters' agents, because it was started without a cluster name. This is a bug in Tripod; " +
			"please report it")
	case c.Identity == nil || c.Record == nil:
		return errors.New("the agent cannot contact other clusters' agents, because it was started without a TLS identity or state storage. " +
			"This is a bug in Tripod; please report it")
	case c.Tenure == nil:
		return errors.New("the agent cannot contact other clusters' agents, because it was started without leader election. This is a bug in Tripod; " +
			"please report it")
	}
	return c.Lease.Validate()
}

// Epoch is one that this cluster has seen of a dataset.
type Epoch struct {
	Namespace, Name string
	Epoch           int64
}

// Record is what all replicas of the agent know for good.
type Record interface {
	// Promises returns what was stored last, by any replica.
	Promises(ctx context.Context) (Promises, error)
	// Keep merges p into what is stored, so that no Dataset's epoch ever decreases, and
	// returns the result. It is durable on return, in the whole cluster.
	Keep(ctx context.Context, p Promises) (Promises, error)
}

// Promises is what binds every later replica of the agent.
type Promises struct {
	// Epochs are the highest seen, by NAMESPACE/NAME.
	Epochs map[string]int64
	// Owners say to which Dataset of that name each epoch belongs. Releases up to 3a31c92 store none. Their epochs
	// are taken to belong to the first Dataset that is seen.
	Owners map[string]Owner
	// TTL is the longest that a pledge was given for.
	TTL time.Duration
}

// Owner identifies one of the Datasets that have had the same name.
type Owner struct {
	UID string `json:"uid"`
	// Incarnation and Revision are those of a grant that named the Dataset. They order the owners of a name.
	Incarnation uint64 `json:"incarnation"`
	Revision    int64  `json:"revision"`
}

// replaces is true if o is a later Dataset than other.
func (o Owner) replaces(other Owner) bool {
	later := cmp.Or(cmp.Compare(o.Incarnation, other.Incarnation), cmp.Compare(o.Revision, other.Revision)) > 0
	return later && o.UID != "" && other.UID != "" && o.UID != other.UID
}
