// Package effector carries out the hub's decisions about datasets. It gives proofs to its cluster's
// guards, calls drivers, and reports their observations.
package effector

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/builtin"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/member-agent/drill"
	"tripod.dev/tripod/member-agent/pods"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Identity is the agent's identity. It is read at each connection.
type Identity interface {
	// ServingCertificate is shown to guards; it names this cluster's agent.
	ServingCertificate() (*tls.Certificate, error)
	// Authority is the hub's CA, which signed the guards' certificates too.
	Authority() *x509.CertPool
	// AuthorityPEM is the same, for the guards.
	AuthorityPEM() []byte
	// Outdated reports whether a certificate is not from the issuing CA, and whether its replacement is
	// due. Guards and agents must trust the new CA first.
	Outdated(leaf *x509.Certificate) (outdated, due bool)
}

// CertificateSource has the hub sign certificates of signer tripod.dev/guard.
type CertificateSource interface {
	// GuardCertificate posts a request in PEM with subject CN
	// tripod:guard:CLUSTER:NAMESPACE:DATASET, O tripod:guards, and returns the
	// certificate and the hub's authority in PEM.
	GuardCertificate(ctx context.Context, namespace, dataset string, request []byte) (certificate, authority []byte, err error)
}

// Secrets reads and writes this cluster's Secrets.
type Secrets interface {
	// Secret returns nil data, and no error, for one that does not exist. It
	// may answer from memory while the API server does not.
	Secret(ctx context.Context, namespace, name string) (map[string][]byte, error)
	// PutSecret creates or replaces one.
	PutSecret(ctx context.Context, namespace, name string, data map[string][]byte) error
}

// GuardSecrets lists and deletes the Secrets that agents have created in this cluster. If Config.Secrets
// implements it, the Secrets of former guards are deleted.
type GuardSecrets interface {
	List(ctx context.Context) ([]corev1.Secret, error)
	// Delete fails for a Secret that has changed since List.
	Delete(ctx context.Context, secret *corev1.Secret) error
}

// Drills are carried out by member-agent/drill.
type Drills interface {
	Start(ctx context.Context, o drill.Order) (string, error)
	Stop(ctx context.Context, o drill.Order) error
}

// Pods manages the databases' pods, by StatefulSet (member-agent/pods).
type Pods interface {
	State(ctx context.Context, set types.NamespacedName) (pods.State, error)
	Replace(ctx context.Context, set types.NamespacedName, uid types.UID) error
	Remount(ctx context.Context, set types.NamespacedName) error
}

// Pledges keep a primary running while no hub renews the lease, and record this cluster's promises to
// others (member-agent/pledging).
type Pledges interface {
	// Granted records a grant whose lease ends after remaining.
	Granted(g *agentv1.Grant, remaining time.Duration)
	// Saw records an epoch that a guard's volume holds.
	Saw(dataset *agentv1.DatasetKey, epoch int64)
	// Kept returns how much longer pledges keep the primary role of the newest grant, for a primary that
	// certainly waits for the standbys in waits.
	Kept(dataset *agentv1.DatasetKey, epoch int64, waits []string) time.Duration
	// Yield returns when this cluster may take part in epoch: the epoch is durable here, and every pledge
	// for an older epoch has expired.
	Yield(ctx context.Context, incarnation uint64, dataset *agentv1.DatasetKey, epoch int64) error
	// Pledgers returns the clusters whose pledges are required, and those whose pledges are unavailable.
	Pledgers(dataset *agentv1.DatasetKey) (needed, missing []string)
}

// Config configures an Effector.
type Config struct {
	Cluster string
	// Replica is this agent's pod.
	Replica string
	// Listen is where guards attach.
	Listen       string
	Identity     Identity
	Certificates CertificateSource
	Secrets      Secrets
	// Drills creates copies that are isolated from production. Without it drills are refused.
	Drills Drills
	// Pods is nil if the databases do not run in pods.
	Pods Pods
	// Hubs returns HOST:PORT of the hub's known members, which guards ask if no agent answers. Optional.
	Hubs func() []string
	// Active reports whether this agent replica is the active one.
	Active func() bool
	// Pledges may be nil, in which case roles end with the lease and no pledges are given.
	Pledges Pledges
	// Serve adds services to the port where guards attach; optional.
	Serve func(grpc.ServiceRegistrar)
	// Hurry requests an immediate heartbeat, which brings a fresh grant. Optional.
	Hurry func()
	// Catalog holds the drivers that run in this process; the built-in ones when nil.
	Catalog catalog.List
	// Namespace, RESTConfig and, by each driver's name, Settings are handed to those drivers.
	Namespace  string
	RESTConfig *rest.Config
	Settings   map[string]map[string]string
	// Drivers, if not nil, replace those of the catalog.
	Drivers map[string]driver.Driver
	// Sockets maps the name of each out-of-process driver to the path of its Unix socket.
	Sockets map[string]string
	Tick    time.Duration
	Log     *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.Listen == "" {
		c.Listen = ":7443"
	}
	if c.Tick == 0 {
		c.Tick = time.Second
	}
	if c.Catalog == nil {
		c.Catalog = builtin.Drivers()
	}
	c.Catalog = withoutTaken(c.Catalog, c.Sockets)
	if c.Pledges == nil {
		c.Pledges = noPledges{}
	}
	if c.Serve == nil {
		c.Serve = func(grpc.ServiceRegistrar) {}
	}
	if c.Hurry == nil {
		c.Hurry = func() {}
	}
	if c.Hubs == nil {
		c.Hubs = func() []string { return nil }
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate returns the first invalid setting.
func (c Config) Validate() error {
	switch {
	case c.Cluster == "":
		return errors.New("the agent cannot manage databases, because it was started without a cluster name. This is a bug in Tripod; please report it")
	case c.Identity == nil:
		return errors.New("the agent cannot accept connections from database pods, because it was started without a TLS identity. This is a bug in Tripod; " +
			"please report it")
	case c.Secrets == nil || c.Certificates == nil:
		return errors.New("the agent cannot issue certificates to database pods, because it was started without clients for Secrets and certificates. " +
			"This is a bug in Tripod; please report it")
	case c.Active == nil:
		return errors.New("the agent cannot manage databases, because it was started without leader election. This is a bug in Tripod; please report it")
	}
	return nil
}

// key identifies a dataset.
type key struct{ namespace, name string }

func (k key) String() string { return k.namespace + "/" + k.name }

func keyOf(d *agentv1.DatasetKey) key { return key{d.GetNamespace(), d.GetName()} }
