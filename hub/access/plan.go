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

// judgePlan asks for the rights to what the hub does for each step that is new or changed, or
// that runs for other applications than before.
func judgePlan(ctx context.Context, j *judgement, before, after *v1alpha1.RecoveryPlan) error {
	if after == nil {
		return nil
	}
	for _, h := range after.Spec.Hooks {
		judgeAddress(j, h)
		if before != nil && reflect.DeepEqual(before.Spec.Applications, after.Spec.Applications) &&
			slices.ContainsFunc(before.Spec.Hooks, func(old v1alpha1.PlanHook) bool { return reflect.DeepEqual(old, h) }) {
			continue
		}
		if _, secret := callOf(h); secret != "" {
			j.need(ctx, right{Verb: "get", Resource: "secrets", Namespace: v1alpha1.NamespaceSystem, Name: secret}, "sending a Secret in step "+h.Name)
		}
		if h.Wait != nil {
			for _, resource := range []string{"clusters", "applications", "datasets", "globalservices"} {
				j.need(ctx, onTripod("list", resource, "", ""), "the condition of step "+h.Name)
			}
		}
		if h.Plan != nil {
			j.need(ctx, onTripod("create", "recoveryruns", "", ""), "calling a plan in step "+h.Name)
		}
		if err := judgeSite(ctx, j, after, h); err != nil {
			return err
		}
	}
	return nil
}

// judgeSite asks for the right to a step's Job, workload or service wherever the step may act. Without
// a cluster's name that is every cluster: teams say where their datasets are.
func judgeSite(ctx context.Context, j *judgement, plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook) error {
	var deed right
	switch {
	case h.Job != nil:
		deed = right{Verb: "create", Group: batchv1.GroupName, Resource: "jobs"}
	case h.Scale != nil:
		deed = right{Verb: "patch", Group: appsv1.GroupName, Resource: h.Scale.Resource() + "/scale", Name: h.Scale.Name}
	case h.Weights != nil:
		deed = onTripod("patch", "globalservices", "", h.Weights.Service)
	default:
		return nil
	}
	site := h.Site()
	purpose := "the " + site.Object + " of step " + h.Name
	for _, name := range siteNamespaces(plan, h) {
		deed.Namespace = name
		j.need(ctx, deed, purpose)
		j.need(ctx, toUse(site.Cluster, name), purpose)
		namespace, err := j.rules.namespace(ctx, name)
		if err != nil {
			return err
		}
		for _, cluster := range j.rules.cfg.Catalog.Clusters() {
			if site.In != "" && (site.Cluster == "" || site.Cluster == cluster.Name) {
				j.foresee(j.rules.notLent(cluster.Name, namespace))
			}
		}
	}
	return nil
}

// siteNamespaces are where a step may act. Labels can be put on any application, so
// selectors without names lead to the empty name, which is all namespaces.
func siteNamespaces(plan *v1alpha1.RecoveryPlan, h v1alpha1.PlanHook) []string {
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

// callOf is the URL that a step calls and the Secret that it sends there; empty if it has none.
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

// judgeAddress refuses now what the hub would refuse to dial in a disaster. A name is judged
// when it is dialed.
func judgeAddress(j *judgement, h v1alpha1.PlanHook) {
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
		if err := j.rules.cfg.Reach.Step(target); err != nil {
			j.refuse(fmt.Sprintf("step %s: %v", h.Name, err))
		}
	}
}
