package apiserver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
)

// rewritePage is how many objects are read at a time.
const rewritePage = 250

// concurrentRewrites lets updates share Raft commits. One at a time, each would wait for its own round trips between the members.
const concurrentRewrites = 16

// RewriteAll writes every object again without a change. The server skips those
// that are stored as it would store them now; the others, encrypted with an older
// key or not at all, are stored anew. Objects that change or go meanwhile have been
// written by somebody else. Kinds that cannot be written are left alone.
func (s *Server) RewriteAll(ctx context.Context) error {
	config := s.Loopback()
	config.QPS = -1
	found, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a discovery client: %w", err)
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a client: %w", err)
	}
	lists, err := found.ServerPreferredResources()
	if err != nil {
		return fmt.Errorf("cannot list the kinds: %w", err)
	}
	var errs []error
	for _, list := range lists {
		version, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			return fmt.Errorf("cannot list the kinds: %w", err)
		}
		for _, kind := range list.APIResources {
			if slices.Contains(kind.Verbs, "list") && slices.Contains(kind.Verbs, "update") {
				errs = append(errs, rewriteKind(ctx, client.Resource(version.WithResource(kind.Name))))
			}
		}
	}
	return errors.Join(errs...)
}

func rewriteKind(ctx context.Context, kind dynamic.NamespaceableResourceInterface) error {
	options := metav1.ListOptions{Limit: rewritePage}
	for {
		page, err := kind.List(ctx, options)
		if apierrors.IsResourceExpired(err) && options.Continue != "" {
			options.Continue = "" // compacted meanwhile: those done before are skipped
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot list objects to re-encrypt: %w", err)
		}
		updates, untilFailure := errgroup.WithContext(ctx)
		updates.SetLimit(concurrentRewrites)
		for i := range page.Items {
			updates.Go(func() error { return rewriteObject(untilFailure, kind, &page.Items[i]) })
		}
		if err := updates.Wait(); err != nil {
			return err
		}
		if options.Continue = page.GetContinue(); options.Continue == "" {
			return nil
		}
	}
}

func rewriteObject(ctx context.Context, kind dynamic.NamespaceableResourceInterface, object *unstructured.Unstructured) error {
	_, err := kind.Namespace(object.GetNamespace()).Update(ctx, object, metav1.UpdateOptions{})
	if err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot re-encrypt %s %s/%s: %w", object.GetKind(), object.GetNamespace(), object.GetName(), err)
	}
	return nil
}
