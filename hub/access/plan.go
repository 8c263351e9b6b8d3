package access

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkPlan requires the permissions for each step that is new or changed, or that runs for other
// applications than before.
func checkPlan(ctx context.Context, c *check, before, after *v1alpha1.RecoveryPlan) error {
	if after == nil {
		return nil
	}
	for _, h := range after.Spec.Hooks {
		checkAddress(c, h)
		if before != nil && reflect.DeepEqual(before.Spec.Applications, after.Spec.Applications) &&
			slices.ContainsFunc(before.Spec.Hooks, func(old v1alpha1.PlanHook) bool { return reflect.DeepEqual(old, h) }) {
			continue
		}
		if _, secret := callOf(h); secret != "" {
			c.require(ctx, permission{Verb: "get", Resource: "secrets", Namespace: v1alpha1.NamespaceSystem, Name: secret},
				"sending a Secret's contents in plan step "+h.Name)
		}
		if h.Wait != nil {
			for _, resource := range []string{"clusters", "applications", "datasets", "globalservices"} {
				c.require(ctx, onTripod("list", resource, "", ""), "evaluating the condition of plan step "+h.Name)
			}
		}
		if h.Plan != nil {
			c.require(ctx, onTripod("create", "recoveryruns", "", ""), "calling another plan in step "+h.Name)
		}
		if err := checkStepTarget(ctx, c, after, h); err != nil {
			return err
		}
	}
	return nil
}

// checkStepTarget requires the permission for a step's Job, workload or service wherever the step may act.
// Without a cluster name that is every cluster, because teams choose where their datasets are.
func checkStepTarget(ctx context.Context, c *check, plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook) error {
	var action permission
	switch {
	case h.Job != nil:
		action = permission{Verb: "create", Group: batchv1.GroupName, Resource: "jobs"}
	case h.Scale != nil:
		action = permission{Verb: "patch", Group: appsv1.GroupName, Resource: h.Scale.Resource() + "/scale", Name: h.Scale.Name}
	case h.Weights != nil:
		action = onTripod("patch", "globalservices", "", h.Weights.Service)
	default:
		return nil
	}
	site := h.Site()
	purpose := "the " + site.Object + " of step " + h.Name
	for _, name := range stepNamespaces(plan, h) {
		action.Namespace = name
		c.require(ctx, action, purpose)
		c.require(ctx, toUse(site.Cluster, name), purpose)
		namespace, err := c.rules.namespace(ctx, name)
		if err != nil {
			return err
		}
		for _, cluster := range c.rules.cfg.Catalog.Clusters() {
			if site.In != "" && (site.Cluster == "" || site.Cluster == cluster.Name) {
				c.addObstacle(c.rules.notLent(cluster.Name, namespace))
			}
		}
	}
	return nil
}

// stepNamespaces returns the namespaces in which a step may act. Any application can get a label, so a
// selector without names yields the empty name, which means all namespaces.
func stepNamespaces(plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook) []string {
	for _, selector := range present(h.Applications, &plan.Spec.Applications) {
		if h.Site().Namespace == "" && selector.LabelSelector == nil && len(selector.Names) > 0 {
			names := sets.New[string]()
			for _, application := range selector.Names {
				names.Insert(application.Namespace)
			}
			return sets.List(names)
		}
	}
	return []string{h.Site().Namespace}
}

// callOf returns the URL that a step calls and the Secret that it sends, if any.
func callOf(h v1alpha1.PlanHook) (address, secret string) {
	switch {
	case h.HTTP != nil:
		return h.HTTP.URL, h.HTTP.HeaderSecret
	case h.Message != nil:
		return h.Message.URL, h.Message.HeaderSecret
	case h.GRPC != nil:
		return "//" + h.GRPC.Address, ""
	}
	return "", ""
}

// checkAddress rejects now an address that the hub would refuse to dial in a disaster. A host name is
// checked when it is dialed.
func checkAddress(c *check, h v1alpha1.PlanHook) {
	text, _ := callOf(h)
	server, err := url.Parse(text)
	if err != nil {
		return
	}
	host := server.Hostname()
	if strings.EqualFold(host, "localhost") {
		host = "127.0.0.1"
	}
	if target, err := netip.ParseAddrPort(net.JoinHostPort(host, cmp.Or(server.Port(), "0"))); err == nil {
		if err := c.rules.cfg.Reach.Step(target); err != nil {
			c.refuse(fmt.Sprintf("step %s: %v", h.Name, err))
		}
	}
}
