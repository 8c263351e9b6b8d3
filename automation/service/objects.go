package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// viewRequest makes the request to the fleet's view that a query stands for.
type viewRequest func() *rest.Request

func (f *fleet) ListObjects(ctx context.Context, asked *hubv1.ListObjectsRequest) (*hubv1.ListObjectsResponse, error) {
	request, err := f.resolve(ctx, asked.GetQuery())
	if err != nil {
		return nil, err
	}
	return page(asked.GetPageSize(), func(limit int64) (*hubv1.ListObjectsResponse, error) {
		answer, _, err := request.page(ctx, limit, asked.GetPageToken())
		return answer, err
	})
}

func (f *fleet) WatchObjects(asked *hubv1.WatchObjectsRequest, stream hubv1.Fleet_WatchObjectsServer) error {
	ctx := stream.Context()
	return follow(ctx, func() (watch.Interface, error) {
		request, err := f.resolve(ctx, asked.GetQuery())
		if err != nil {
			return nil, err
		}
		version, err := request.sendAll(ctx, stream)
		if err != nil {
			return nil, err
		}
		return request().Param("watch", "true").Param("resourceVersion", version).Watch(ctx)
	}, func(change hubv1.Change, object runtime.Object) error {
		return stream.Send(&hubv1.WatchObjectsResponse{Change: change, Object: showObject(object.(*unstructured.Unstructured), hubv1.View_FULL)})
	})
}

// sendAll begins a watch, and returns the version from which it goes on.
func (r viewRequest) sendAll(ctx context.Context, stream hubv1.Fleet_WatchObjectsServer) (string, error) {
	for token := ""; ; {
		answer, version, err := r.page(ctx, defaultPage, token)
		if err == nil && token == "" {
			err = stream.Send(&hubv1.WatchObjectsResponse{Change: hubv1.Change_RESET})
		}
		for _, object := range answer.GetObjects() {
			err = cmp.Or(err, stream.Send(&hubv1.WatchObjectsResponse{Change: hubv1.Change_ADDED, Object: object}))
		}
		if err != nil {
			return "", err
		}
		if token = answer.GetNextPageToken(); token == "" {
			return version, stream.Send(&hubv1.WatchObjectsResponse{Change: hubv1.Change_SYNCED, Warnings: answer.GetWarnings()})
		}
	}
}

func (r viewRequest) page(ctx context.Context, limit int64, token string) (_ *hubv1.ListObjectsResponse, version string, _ error) {
	var list unstructured.UnstructuredList
	result := r().Param("limit", fmt.Sprint(limit)).Param("continue", token).Do(ctx)
	if err := decode(result, &list); err != nil {
		return nil, "", err
	}
	answer := &hubv1.ListObjectsResponse{Objects: each(list.Items, hubv1.View_FULL, showObject), NextPageToken: list.GetContinue()}
	for _, warning := range result.Warnings() {
		answer.Warnings = append(answer.Warnings, warning.Text)
	}
	return answer, list.GetResourceVersion(), nil
}

func decode(result rest.Result, into any) error {
	body, err := result.Raw()
	if err != nil {
		return result.Error()
	}
	return json.Unmarshal(body, into)
}

func (f *fleet) resolve(ctx context.Context, q *hubv1.ObjectQuery) (viewRequest, error) {
	if err := checkNamespace("query.namespace", q.GetNamespace()); err != nil {
		return nil, err
	}
	route, resource, err := f.resourceOf(ctx, q.GetKind())
	if err != nil {
		return nil, err
	}
	selector := q.GetLabelSelector()
	if place := (v1alpha1.Place{Region: q.GetRegion(), Center: q.GetCenter(), Cluster: q.GetCluster()}); place.Name() != "" {
		names, err := f.clustersIn(ctx, place)
		if err != nil {
			return nil, err
		}
		selector = strings.TrimPrefix(fmt.Sprintf("%s,%s in (%s)", selector, v1alpha1.AnnotationCluster, strings.Join(names, ",")), ",")
	}
	return func() *rest.Request {
		return f.Routes.Get().AbsPath(route).Namespace(q.GetNamespace()).Resource(resource).Param("labelSelector",
			selector).Param("fieldSelector", q.GetFieldSelector())
	}, nil
}

func (f *fleet) clustersIn(ctx context.Context, place v1alpha1.Place) (names []string, _ error) {
	var list v1alpha1.ClusterList
	switch err := f.Objects.List(ctx, &list); {
	case apierrors.IsForbidden(err) && place.Region+place.Center == "": // a team knows its clusters by name
		return []string{place.Cluster}, nil
	case err != nil:
		return nil, err
	}
	for _, c := range within(list.Items, place) {
		names = append(names, c.Name)
	}
	if len(names) == 0 {
		return nil, noClusterIn("query", place)
	}
	return names, nil
}

// resourceOf finds a kind in the view by any name that kubectl takes.
func (f *fleet) resourceOf(ctx context.Context, kind string) (route, resource string, _ error) {
	name, group, qualified := strings.Cut(strings.ToLower(kind), ".")
	for _, root := range []string{"/fleet/api", "/fleet/apis"} {
		var groups discoveryv2.APIGroupDiscoveryList
		if err := decode(f.Routes.Get().AbsPath(root).SetHeader("Accept", discovery.AcceptV2).Do(ctx), &groups); err != nil {
			return "", "", err
		}
		for _, g := range groups.Items {
			for _, version := range g.Versions {
				i := slices.IndexFunc(version.Resources, func(r discoveryv2.APIResourceDiscovery) bool {
					return name == r.Resource || strings.EqualFold(name, r.ResponseKind.Kind) || slices.Contains(r.ShortNames, name)
				})
				if i >= 0 && (!qualified || group == g.Name) {
					return path.Join(root, g.Name, version.Version), version.Resources[i].Resource, nil
				}
			}
		}
	}
	return "", "", invalid("query.kind", "no cluster reports objects of the kind %q: `kubectl --context fleet api-resources` lists the available kinds", kind)
}

func showObject(o *unstructured.Unstructured, view hubv1.View) *hubv1.FleetObject {
	return &hubv1.FleetObject{Cluster: o.GetAnnotations()[v1alpha1.AnnotationCluster], Namespace: o.GetNamespace(), Name: o.GetName(), Object: whole(o, view)}
}
