package view

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/test/bench/api"
)

// fleet has one large cluster.
type fleet struct {
	Config
	*api.Fleet
	// view asks the hub under /fleet.
	view kubernetes.Interface
}

func (c Config) measureFleet(ctx context.Context) error {
	if !slices.ContainsFunc(slices.Concat(c.agentRows(""), c.agentRows("/typed"), c.readRows(), c.hubRows()), c.Wants) {
		return nil
	}
	return api.WithFleet(ctx, c.Config, func(started *api.Fleet) (err error) {
		f := &fleet{Config: c, Fleet: started}
		if f.view, err = kubernetes.NewForConfig(f.Hub.Unlimited("/fleet")); err != nil {
			return err
		}
		for _, step := range []func(context.Context) error{f.fill, f.measureAgents, f.measureLists, f.measureEvents, f.measureHubSearch, f.measureRestart} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

// fill writes straight to etcd: creating the objects would take longer than all rows.
func (f *fleet) fill(ctx context.Context) error {
	fmt.Fprintf(f.Progress, "filling the cluster with %d pods and %d ConfigMaps\n", f.Pods, f.ConfigMaps)
	tls, err := rest.TLSConfigFor(f.Cluster.Config)
	if err != nil {
		return fmt.Errorf("read the credentials for etcd: %w", err)
	}
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{f.Cluster.Etcd}, TLS: tls})
	if err != nil {
		return fmt.Errorf("reach etcd: %w", err)
	}
	defer etcd.Close()
	managed := managedFields()
	return errors.Join(
		f.store(ctx, etcd, "pods", f.Pods, func(i int) client.Object { p := pod(i); p.ManagedFields = managed; return p }),
		f.store(ctx, etcd, "configmaps", f.ConfigMaps, func(i int) client.Object { return configMap(i) }),
	)
}

// store returns when the API server's cache has the objects.
func (f *fleet) store(ctx context.Context, etcd clientv3.KV, resource string, count int, object func(int) client.Object) error {
	encoder := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	var puts []clientv3.Op
	for i := range count {
		o := object(i)
		value, err := runtime.Encode(encoder, o)
		if err != nil {
			return fmt.Errorf("encode %s: %w", resource, err)
		}
		puts = append(puts, clientv3.OpPut(fmt.Sprintf("/registry/%s/%s/%s", resource, o.GetNamespace(), o.GetName()), string(value)))
		if len(puts) < 100 && i < count-1 {
			continue
		}
		written, err := etcd.Txn(ctx).Then(puts...).Commit()
		if err != nil {
			return fmt.Errorf("write %s to etcd: %w", resource, err)
		}
		puts = nil
		err = f.Cluster.Await(ctx, func(ctx context.Context) error {
			return f.Direct.CoreV1().RESTClient().Get().Namespace(o.GetNamespace()).Resource(resource).Name(o.GetName()).
				Param("resourceVersion", fmt.Sprint(written.Header.Revision)).Do(ctx).Error()
		})
		if err != nil {
			return err
		}
	}
	return nil
}
