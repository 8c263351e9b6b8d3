// Package component is the contract between a hub member and a feature that has a controller, an
// API service, or both. hub/components.go lists the features. See docs/checklists/new-kind.md.
package component

import (
	"context"
	"crypto"
	"log/slog"
	"time"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clustercache"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Component is one feature.
type Component struct {
	// Name appears in logs.
	Name string
	// NewController is called once, before the API server serves, and must start nothing. It may be nil.
	NewController func(Member) (Controller, error)
	// API may be nil.
	API *API
}

// Controller runs on the leader, once in each term, and not while a restored hub awaits its
// approval. It returns when ctx has ended and its goroutines have. If it fails earlier, it is run again.
type Controller func(ctx context.Context) error

// Member is what a controller gets from its hub member.
type Member struct {
	// RESTConfig and Client reach the member's own API server, with all permissions.
	RESTConfig *rest.Config
	Client     client.Client
	// Feed lists and watches one of Tripod's kinds in the member's memory.
	Feed func(client.Object) (cache.ListerWatcher, error)
	// WriteStatus bypasses admission webhooks. It fails with a conflict unless the object has the
	// stored resource version, and sets the next one.
	WriteStatus func(context.Context, client.Object) error
	// IsCurrent reports whether an object has the stored resource version. It is a quorum read that bypasses the API handlers.
	IsCurrent func(context.Context, client.Object) (bool, error)
	Catalog   Catalog
	Clusters  *clustercache.Cache
	Metrics   prometheus.Registerer
	Log       *slog.Logger
	// Signer is the key that signs evidence.
	Signer crypto.Signer
	// VerifyLeader fails unless a majority confirms that this member is still the leader.
	VerifyLeader func(context.Context) error
	// Incarnation changes when the hub is restored from a backup or recovered from one member. It may then have lost writes.
	Incarnation func() uint64
	// Cache reads the kinds that the failover controller watches. Cache, Forecast and Observation are set only for NewController.
	Cache    client.Reader
	Forecast Forecaster
	// Observation returns the newest report about a cluster's replica of a Dataset, and its age. The report is nil if there is none.
	Observation func(dataset types.NamespacedName, cluster string) (*agentv1.DatasetObservation, time.Duration)
}

// Catalog is the member's cache of clusters and namespaces.
type Catalog interface {
	WaitSynced(ctx context.Context) error
	Cluster(name string) *v1alpha1.Cluster
	Clusters() []*v1alpha1.Cluster
	Namespace(name string) *corev1.Namespace
}

// API is a gRPC service that every member serves with the authentication, limits and errors of docs/automation.md.
type API struct {
	Service *grpc.ServiceDesc
	// NewServer returns the implementation. Each request of objects has the caller's permissions.
	NewServer func(objects client.WithWatch) any
	// RegisterRoutes adds the service's HTTP routes, which begin with /v1/.
	RegisterRoutes func(ctx context.Context, mux *gateway.ServeMux, conn grpc.ClientConnInterface) error
}
