package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func namespaceFlag(c *cobra.Command, namespace *string) {
	c.Flags().StringVarP(namespace, "namespace", "n", "", "only of this namespace (default all that you may see)")
}

// applications are those of a namespace or, if it is empty, all that the person may see.
func (c *connection) applications(ctx context.Context, namespace string) ([]v1alpha1.Application, error) {
	return inOwnNamespaces(ctx, c, namespace, func(api hubAPI, namespace string) ([]v1alpha1.Application, error) {
		return allPages[v1alpha1.Application](func(token string) ([]*hubv1.Application, string, error) {
			page, err := api.ListApplications(ctx, &hubv1.ListApplicationsRequest{Parent: "namespaces/" + cmp.Or(namespace, "-"), PageToken: token, View: hubv1.View_FULL})
			return page.GetApplications(), page.GetNextPageToken(), err
		})
	})
}

// runs are those of a namespace's applications or, if it is empty, all that the person may see,
// oldest first.
func (c *connection) runs(ctx context.Context, namespace string) ([]v1alpha1.RecoveryRun, error) {
	all, err := inOwnNamespaces(ctx, c, namespace, func(api hubAPI, namespace string) ([]v1alpha1.RecoveryRun, error) {
		return allPages[v1alpha1.RecoveryRun](func(token string) ([]*hubv1.Run, string, error) {
			page, err := api.ListRuns(ctx, &hubv1.ListRunsRequest{Namespace: namespace, PageToken: token, View: hubv1.View_FULL})
			return page.GetRuns(), page.GetNextPageToken(), err
		})
	})
	slices.SortStableFunc(all, func(a, b v1alpha1.RecoveryRun) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return all, err
}

// inOwnNamespaces calls read for a namespace. If that is the whole hub and is forbidden, it calls
// read for each namespace that the hub names as the person's, and is Forbidden without one.
func inOwnNamespaces[Object any](ctx context.Context, c *connection, namespace string, read func(api hubAPI, namespace string) ([]Object, error)) ([]Object, error) {
	api, err := c.automation(ctx)
	if err != nil {
		return nil, err
	}
	all, err := read(api, namespace)
	if namespace != "" || status.Code(err) != codes.PermissionDenied {
		return all, err
	}
	var own accessreview.Own
	if c.getJSON(ctx, accessreview.OwnPath, &own) != nil || len(own.Namespaces) == 0 {
		return nil, &apierrors.StatusError{ErrStatus: metav1.Status{Reason: metav1.StatusReasonForbidden, Message: err.Error()}}
	}
	all = []Object{}
	for _, namespace := range own.Namespaces {
		some, err := read(api, namespace)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}
