package access

import (
	"context"
	"crypto/x509"
	"errors"
	"reflect"
	"slices"

	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

// checkInspection requires the permissions for spec.inspection, for which the hub creates a Deployment in the
// application's namespace in each of its clusters.
func checkInspection(ctx context.Context, c *check, before, after *v1alpha1.Application) error {
	if after == nil || after.Spec.Inspection == nil || before != nil && sameProbers(before, after) {
		return nil
	}
	c.strict = true
	c.require(ctx, permission{Verb: "create", Group: "apps", Resource: "deployments", Namespace: after.Namespace}, "running a prober for spec.inspection")
	if after.Spec.Inspection.Nodes == v1alpha1.InspectAllNodes {
		c.require(ctx, permission{Verb: "create", Group: "apps", Resource: "daemonsets", Namespace: after.Namespace}, "running a prober on every node")
	}
	validateInspection(c, after.Spec.Inspection)
	for _, s := range after.Spec.Inspection.SignIns {
		if !slices.Contains(after.Spec.Datasets, s.Dataset) {
			c.refuseAlways("sign-in %s names the dataset %q, which is not in spec.datasets", s.Name, s.Dataset)
		}
	}
	return errors.Join( // checkApplication covers the clusters of spec.standby.
		requireClustersOf(ctx, c, "datasets", after.Namespace, after.DatasetNames(), membersOf),
		requireClustersOf(ctx, c, "placements", after.Namespace, after.Spec.Placements, holders),
		requireClustersOf(ctx, c, "globalservices", after.Namespace, after.Spec.Services, endpointClusters))
}

// sameProbers compares the probers' settings, and the references that decide where they run.
func sameProbers(a, b *v1alpha1.Application) bool {
	return reflect.DeepEqual(a.Spec.Inspection, b.Spec.Inspection) && slices.Equal(a.DatasetNames(), b.DatasetNames()) &&
		slices.Equal(a.Spec.Placements, b.Spec.Placements) && slices.Equal(a.Spec.Services, b.Spec.Services)
}

// requireClustersOf skips missing objects, because the user who creates them needs the permission to use their clusters.
func requireClustersOf[T any](ctx context.Context, c *check, resource, namespace string, names []string, clusters func(*T) []string) error {
	for _, name := range names {
		object, err := get[T](ctx, c.rules, tripod(resource), namespace, name)
		if err != nil {
			return err
		}
		if object != nil {
			c.requireClusters(ctx, namespace, clusters(object))
		}
	}
	return nil
}

func endpointClusters(service *v1alpha1.GlobalService) (clusters []string) {
	for _, endpoint := range service.Spec.Endpoints {
		clusters = append(clusters, endpoint.Cluster)
	}
	return clusters
}

func validateInspection(c *check, inspection *v1alpha1.ApplicationInspection) {
	if supported := c.rules.cfg.SupportsOrders; supported != nil && !supported() { // Both features have the same level.
		c.refuseAlways("spec.inspection cannot be used until every hub member supports it. `tripodctl hub members` shows their versions")
	}
	for _, err := range metavalidation.ValidateLabels(inspection.PodLabels, field.NewPath("spec", "inspection", "podLabels")) {
		c.refuseAlways("%v", err)
	}
	for _, d := range inspection.Dependencies {
		if _, err := prober.ParseURL(d.URL); err != nil {
			c.refuseAlways("dependency %s is invalid: %v", d.Name, err)
		}
		if d.CABundle != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(d.CABundle)) {
			c.refuseAlways("the caBundle of dependency %s must contain a PEM certificate", d.Name)
		}
		if d.Egress == nil {
			continue
		}
		if u, err := prober.ParseURL(d.Egress.EchoURL); err != nil || !prober.IsHTTP(u) {
			c.refuseAlways("egress.echoURL of dependency %s must be an http or https URL without credentials", d.Name)
		}
	}
}
