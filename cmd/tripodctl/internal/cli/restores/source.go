package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// sourceFlags select an archive, and the cluster that reads it.
type sourceFlags struct {
	fileFlags
	conn           *hubconn.Connection
	cluster, store string
	images         map[string]string
}

func (f *sourceFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.store, "store", "", "the store to read (default: one that has the target, preferably in the cluster's center)")
	c.Flags().StringToStringVar(&f.images, "image", nil, "replace an image of the original, such as database=IMAGE; the others are guard and archiver")
	f.fileFlags.addTo(c)
}

// source is an archive, and the cluster that reads it.
type source struct {
	cluster restore.Cluster
	// direct is true if the hub is not used.
	direct bool
	// plan has the namespace, the original and the job.
	plan restore.Plan
	// catalog is from the hub's status. It is empty if there is no hub.
	catalog archive.Catalog
}

func parseName(text string) (client.ObjectKey, error) {
	namespace, name, _ := strings.Cut(text, "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return client.ObjectKey{}, fmt.Errorf("the argument %q does not have the form NAMESPACE/NAME, for instance pay/ledger-db", text)
	}
	return client.ObjectKey{Namespace: namespace, Name: name}, nil
}

// open prefers a store that can restore the given time, which may be zero.
func (f *sourceFlags) open(cmd *cobra.Command, dataset client.ObjectKey, at time.Time) (s *source, err error) {
	switch {
	case f.storeFile == "" && (f.keyFile != "" || f.asOf != "" || f.uid != ""):
		return nil, errors.New("--key-file, --as-of and --uid require --store-file")
	case f.storeFile != "" && (f.cluster != "" || f.store != ""):
		return nil, errors.New("with --store-file, the file selects the store and --context selects the cluster. Remove the other flags that select them")
	case f.storeFile != "":
		s, err = f.openFiles(cmd, dataset)
	default:
		s, err = f.openHub(cmd.Context(), dataset, at)
	}
	if err != nil {
		return nil, err
	}
	o := s.plan.Original
	for name, image := range f.images {
		field := map[string]*string{"guard": &o.GuardImage, "archiver": &o.ArchiverImage, "database": &o.DatabaseImage}[name]
		if field == nil || image == "" {
			return nil, fmt.Errorf("--image %s=%s is invalid. Use guard=IMAGE, archiver=IMAGE or database=IMAGE", name, image)
		}
		*field = image
	}
	return s, nil
}

// viaGateway reaches a cluster with the caller's permissions. The hub audits each request, and enforces required approvals.
func viaGateway(conn *hubconn.Connection, name string) (restore.Cluster, error) {
	config, err := conn.RESTConfig()
	if err != nil {
		return restore.Cluster{}, err
	}
	return restore.Connect(name, procedure.Gateway(config, name))
}

func (f *sourceFlags) openHub(ctx context.Context, name client.ObjectKey, at time.Time) (*source, error) {
	hub, err := f.conn.Client()
	if err != nil {
		return nil, err
	}
	dataset, policy, err := readPolicy(ctx, hub, name)
	if err != nil {
		return nil, err
	}
	// A team may lack the permission to read Clusters, which only improve the defaults.
	cluster := func(name string) (c v1alpha1.Cluster) {
		_ = hub.Get(ctx, client.ObjectKey{Name: name}, &c)
		return c
	}
	clusterName := f.cluster
	if clusterName == "" {
		clusterName = defaultCluster(dataset, cluster)
	}
	store, err := chooseStore(policy, dataset.Name, f.store, cluster(clusterName).Spec.Center, at)
	if err != nil {
		return nil, err
	}
	s := &source{catalog: restore.CatalogOf(policy, dataset.Name, store),
		plan: restore.Plan{Namespace: name.Namespace, StoreNetworks: policy.Spec.Continuous.EgressCIDRs}}
	if s.plan.Job, err = restore.ReadJob(ctx, hub, policy, dataset, store); err != nil {
		return nil, err
	}
	if s.cluster, err = viaGateway(f.conn, clusterName); err != nil {
		return nil, err
	}
	s.plan.Original, err = restore.FindOriginal(ctx, dataset, s.cluster, func(name string) (restore.Cluster, error) { return viaGateway(f.conn, name) },
		func(name string) v1alpha1.StorageClasses { return cluster(name).Spec.StorageClasses })
	return s, err
}

// readPolicy also accepts the name of an Application that has one Dataset.
func readPolicy(ctx context.Context, hub client.Reader, name client.ObjectKey) (*v1alpha1.Dataset, *v1alpha1.BackupPolicy, error) {
	const fromFiles = "To read an archive that the hub no longer knows, use --store-file and --key-file"
	var dataset v1alpha1.Dataset
	var app v1alpha1.Application
	err := hub.Get(ctx, name, &dataset)
	if apierrors.IsNotFound(err) && hub.Get(ctx, name, &app) == nil {
		names := app.DatasetNames()
		if len(names) != 1 {
			return nil, nil, fmt.Errorf("application %s has the Datasets %q. Name one of them instead", name, names)
		}
		err = hub.Get(ctx, client.ObjectKey{Namespace: name.Namespace, Name: names[0]}, &dataset)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot get Dataset %s: %w. %s", name, err, fromFiles)
	}
	var policy v1alpha1.BackupPolicy
	if archiver := dataset.Status.Archiver; archiver != nil && archiver.Policy != "" {
		if err := hub.Get(ctx, client.ObjectKey{Namespace: name.Namespace, Name: archiver.Policy}, &policy); client.IgnoreNotFound(err) != nil {
			return nil, nil, fmt.Errorf("cannot get BackupPolicy %s: %w", archiver.Policy, err)
		}
	}
	if !policy.IsContinuous() {
		return nil, nil, fmt.Errorf("no BackupPolicy archives Dataset %s continuously. %s", dataset.Name, fromFiles)
	}
	return &dataset, &policy, nil
}

// defaultCluster keeps the restore's load away from the primary, if a standby's cluster is ready.
func defaultCluster(dataset *v1alpha1.Dataset, cluster func(name string) v1alpha1.Cluster) string {
	for _, member := range dataset.Spec.Members {
		if member.Cluster != dataset.Status.Primary && !meta.IsStatusConditionFalse(cluster(member.Cluster).Status.Conditions, v1alpha1.ConditionReady) {
			return member.Cluster
		}
	}
	return cmp.Or(dataset.Status.Primary, dataset.Home())
}

// chooseStore returns a store that can restore a time, preferably one in the given center. For the zero time, it returns the most current store.
func chooseStore(policy *v1alpha1.BackupPolicy, dataset, wanted, center string, at time.Time) (string, error) {
	stores := slices.Clone(policy.Spec.Stores)
	if wanted != "" && !slices.Contains(stores, wanted) {
		return "", fmt.Errorf("BackupPolicy %s has no store %s. Its stores are %s", policy.Name, wanted, strings.Join(stores, ", "))
	} else if wanted != "" {
		stores = []string{wanted}
	}
	isNear := func(store string) bool {
		s := policy.Status.Store(store)
		return s != nil && s.Center != "" && s.Center == center
	}
	if i := slices.IndexFunc(stores, isNear); i > 0 {
		stores[0], stores[i] = stores[i], stores[0]
	}
	var all []archive.Interval
	var newest string
	var end time.Time
	for _, store := range stores {
		intervals := restore.CatalogOf(policy, dataset, store).Intervals
		if restorejob.CheckTime(intervals, at) == nil {
			return store, nil
		}
		if all = append(all, intervals...); endOf(intervals).After(end) && (at.IsZero() || restorejob.IsImminent(intervals, at, time.Now())) {
			newest, end = store, endOf(intervals)
		}
	}
	if newest == "" {
		return "", restorejob.CheckTime(all, at)
	}
	return newest, nil
}

// endOf returns the latest restorable time, or zero.
func endOf(intervals []archive.Interval) time.Time {
	if len(intervals) == 0 {
		return time.Time{}
	}
	return intervals[len(intervals)-1].To
}
