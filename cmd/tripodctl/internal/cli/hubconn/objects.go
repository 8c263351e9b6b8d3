package hubconn

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NamespaceFlag(c *cobra.Command, namespace *string) {
	c.Flags().StringVarP(namespace, "namespace", "n", "", "show only this namespace (default: all that you may read)")
}

// Qualified returns NAMESPACE/NAME. It also accepts kubectl's form, -n NAMESPACE NAME.
func Qualified(namespace, name string) string {
	if namespace == "" || strings.Contains(name, "/") {
		return name
	}
	return namespace + "/" + name
}

// Applications returns the applications of a namespace or, if it is empty, all that the user may see.
func (c *Connection) Applications(ctx context.Context, namespace string) ([]v1alpha1.Application, error) {
	return InOwnNamespaces(ctx, c, namespace, func(api API, namespace string) ([]v1alpha1.Application, error) {
		return AllPages[v1alpha1.Application](func(token string) ([]*hubv1.Application, string, error) {
			page, err := api.ListApplications(ctx,
				&hubv1.ListApplicationsRequest{Parent: "namespaces/" + cmp.Or(namespace, "-"), PageToken: token, View: hubv1.View_FULL})
			return page.GetApplications(), page.GetNextPageToken(), err
		})
	})
}

// Runs returns the runs of a namespace or, if it is empty, all that the user may see, oldest first.
func (c *Connection) Runs(ctx context.Context, namespace string) ([]v1alpha1.RecoveryRun, error) {
	all, err := InOwnNamespaces(ctx, c, namespace, func(api API, namespace string) ([]v1alpha1.RecoveryRun, error) {
		return AllPages[v1alpha1.RecoveryRun](func(token string) ([]*hubv1.Run, string, error) {
			page, err := api.ListRuns(ctx, &hubv1.ListRunsRequest{Namespace: namespace, PageToken: token, View: hubv1.View_FULL})
			return page.GetRuns(), page.GetNextPageToken(), err
		})
	})
	slices.SortStableFunc(all, func(a, b v1alpha1.RecoveryRun) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return all, err
}

// ReleaseOrders returns the release orders of a namespace or, if it is empty, all that the user may see, oldest first.
func (c *Connection) ReleaseOrders(ctx context.Context, namespace string) ([]v1alpha1.ReleaseOrder, error) {
	all, err := InOwnNamespaces(ctx, c, namespace, func(api API, namespace string) ([]v1alpha1.ReleaseOrder, error) {
		return AllPages[v1alpha1.ReleaseOrder](func(token string) ([]*hubv1.ReleaseOrder, string, error) {
			page, err := api.ListReleaseOrders(ctx,
				&hubv1.ListReleaseOrdersRequest{Parent: "namespaces/" + cmp.Or(namespace, "-"), PageToken: token, View: hubv1.View_FULL})
			return page.GetReleaseOrders(), page.GetNextPageToken(), err
		})
	})
	slices.SortStableFunc(all, func(a, b v1alpha1.ReleaseOrder) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return all, err
}

// InOwnNamespaces calls read for a namespace. If the user may not read all namespaces, it calls read for
// each of the user's own, and returns Forbidden if there is none.
func InOwnNamespaces[Object any](ctx context.Context, c *Connection, namespace string,
	read func(api API, namespace string) ([]Object, error)) ([]Object, error) {
	api, err := c.openAPI(ctx)
	if err != nil {
		return nil, err
	}
	all, err := read(api, namespace)
	if namespace != "" || status.Code(err) != codes.PermissionDenied {
		return all, err
	}
	var own accessreview.Own
	if c.GetJSON(ctx, accessreview.OwnPath, &own) != nil || len(own.Namespaces) == 0 {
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

// ApplicationName parses the optional argument NAMESPACE/NAME.
func ApplicationName(args []string) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	namespace, name, _ := strings.Cut(args[0], "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return "", fmt.Errorf("the argument %q does not have the form NAMESPACE/NAME, for instance pay/ledger", args[0])
	}
	return service.ApplicationName(namespace, name), nil
}

// Run returns a run, and the client that read it.
func (c *Connection) Run(ctx context.Context, name string) (client.WithWatch, *v1alpha1.RecoveryRun, error) {
	api, err := c.Client()
	if err != nil {
		return nil, nil, err
	}
	run, err := GetRun(ctx, api, name)
	return api, run, err
}

func GetRun(ctx context.Context, api client.Client, name string) (*v1alpha1.RecoveryRun, error) {
	var run v1alpha1.RecoveryRun
	if err := api.Get(ctx, client.ObjectKey{Name: ObjectName(name)}, &run); err != nil {
		return nil, fmt.Errorf("cannot get run %s: %w. Run `tripodctl runs` to list the runs", name, err)
	}
	return &run, nil
}

// Run reads a run by its name, with or without "runs/".
func (api API) Run(ctx context.Context, name string) (*hubv1.Run, error) {
	return api.GetRun(ctx, &hubv1.GetRunRequest{Name: RunName(name), View: hubv1.View_FULL})
}

// RunName returns a run's resource name in the gRPC API.
func RunName(name string) string { return "runs/" + ObjectName(name) }

func ObjectName(name string) string { return strings.TrimPrefix(name, "runs/") }
