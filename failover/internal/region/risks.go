package region

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/readiness"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxLag is the replication lag beyond which a replica is a risk, unless the application has an RPO above zero.
const maxLag = time.Minute

// Operators holds the groups of each operator with a registered key.
type Operators map[string][]string

type riskCheck struct {
	fleet
	operators Operators
	risks     []v1alpha1.RegionRisk
}

// Risks answers whether the fleet could lose a region now. The messages contain no numbers that change often.
func Risks(s *snapshot.Snapshot, region string, operators Operators) []v1alpha1.RegionRisk {
	c := &riskCheck{fleet: without(s, region), operators: operators}
	c.checkHub()
	plans := map[string]*v1alpha1.RecoveryPlan{}
	for _, d := range s.Datasets {
		if !c.inside(d.Status.Primary) {
			continue
		}
		target, why := c.target(d)
		if why != "" {
			c.add("Replica", "Dataset", d, "would not be recovered: "+why, fmt.Sprintf("kubectl -n %s describe dataset %s", d.Namespace, d.Name))
			continue
		}
		app := c.ApplicationOf(d)
		c.checkTarget(app, d, target)
		if plan := planning.EvacuationPlan(c.Snapshot, app, ""); plan != nil {
			plans[plan.Name] = plan
		}
	}
	for _, name := range detection.SortedKeys(plans) {
		c.checkPlan(plans[name])
	}
	c.checkCapacity()
	c.checkOnlyInside()
	return c.risks
}

func (c *riskCheck) add(check, kind string, o metav1.Object, message, command string) {
	if o != nil {
		kind += " " + strings.TrimPrefix(snapshot.Key(o).String(), "/")
	}
	c.risks = append(c.risks, v1alpha1.RegionRisk{Check: check, MaintenanceFinding: v1alpha1.MaintenanceFinding{Object: kind, Message: message, Command: command}})
}

func (c *riskCheck) checkHub() {
	if len(c.operators) < statement.Required {
		c.add("OperatorKeys", "The hub", nil, fmt.Sprintf("has %d of the %d operator keys that must sign the statement", len(c.operators), statement.Required),
			"tripodctl hub operator-key register FILE")
	}
	if !slices.ContainsFunc(slices.Concat(c.Fleet.Voters, c.Fleet.NonVoters), func(v detection.HubVoter) bool {
		return v.Region != c.site.Region && c.Fleet.Reports(c.Config, v.Name)
	}) {
		c.add("HubMember", "The hub", nil, "has no running member outside the region", "tripodctl hub status")
	}
}

// checkTarget reports the failed preflight checks of an application's target, such as images and quotas, and its lag.
func (c *riskCheck) checkTarget(app *v1alpha1.Application, d *v1alpha1.Dataset, target string) {
	preflight := "tripodctl preflight " + snapshot.Key(app).String()
	// The statement overrides holds and the sync set. Packing may describe the loss of another site.
	overridden := []string{"Hold", "SyncSet", "Packing"}
	first := planning.LeavingDatasets(c.Snapshot, c.DatasetsOf(app), c.site, v1alpha1.Place{})[0] == d
	for _, check := range app.Status.Preflight {
		if first && check.Target == target && check.Result == v1alpha1.PreflightFailed && !slices.Contains(overridden, check.Check) {
			c.add(check.Check, "Application", app, fmt.Sprintf("is not ready in cluster %s: %s", target, check.Message), preflight)
		}
	}
	limit, rpo := maxLag, app.Spec.Objectives.RPOSeconds
	if rpo != nil && *rpo > 0 {
		limit = time.Duration(*rpo) * time.Second
	}
	lag := c.Observed[snapshot.Copy{Dataset: snapshot.Key(d), Cluster: target}].SecondsBehind()
	if lag != nil && time.Duration(*lag)*time.Second > limit && !c.TraitsOf(d).FromBackup {
		c.add("Lag", "Dataset", d, fmt.Sprintf("is more than %v behind in cluster %s", limit, target), preflight)
	}
}

// checkPlan reports a plan that needs the region, or more approvers than have a key.
func (c *riskCheck) checkPlan(plan *v1alpha1.RecoveryPlan) {
	policy, eligible := plan.Spec.Approvals, 0
	for _, groups := range c.operators {
		if len(policy.Groups) == 0 || slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(policy.Groups, g) }) {
			eligible++
		}
	}
	if required := int(max(1, policy.Required)); len(c.operators) >= statement.Required && min(eligible, len(c.operators)-1) < required {
		c.add("OperatorKeys", "RecoveryPlan", plan, fmt.Sprintf("requires %d approvers besides the declaring operator, and fewer have a key", required),
			"tripodctl hub operator-key register FILE")
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if site := h.Site(); readiness.GatesFailover(h) && (site.In == v1alpha1.HookActive || site.In == v1alpha1.HookNamed && c.inside(site.Cluster)) {
			c.add("Hook", "RecoveryPlan", plan, fmt.Sprintf("would stop at hook %s, which runs in the region", h.Name), "kubectl edit recoveryplan "+plan.Name)
		}
	}
}

// checkCapacity reports the clusters in which the region's pods would not fit.
func (c *riskCheck) checkCapacity() {
	// A region with a single center has no verdict of its own.
	losses := []string{"region/" + c.site.Region}
	for _, cluster := range c.Fleet.Clusters {
		if c.inside(cluster.Name) {
			losses = append(losses, "center/"+cluster.Center)
		}
	}
	for _, cluster := range c.Fleet.Clusters {
		if !c.inside(cluster.Name) && slices.ContainsFunc(c.LossCapacity[cluster.Name], func(l v1alpha1.LossCapacity) bool {
			return l.Verdict == v1alpha1.CapacityDoesNotFit && slices.Contains(losses, l.Loss)
		}) {
			c.add("Capacity", "Cluster "+cluster.Name, nil, "has too little capacity for the pods that it would take over", "tripodctl capacity")
		}
	}
}

func (c *riskCheck) checkOnlyInside() {
	for _, g := range c.Services {
		if len(g.Spec.Endpoints) > 0 && !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return !c.inside(e.Cluster) }) {
			c.add("OnlyInRegion", "GlobalService", g, "has no endpoint outside the region", fmt.Sprintf("kubectl -n %s edit globalservice %s", g.Namespace, g.Name))
		}
	}
	for _, p := range c.Placements {
		if placed := p.Status.Decisions; len(placed) > 0 && !slices.ContainsFunc(placed, func(d v1alpha1.PlacementDecision) bool { return !c.inside(d.Cluster) }) {
			c.add("OnlyInRegion", "Placement", p, "runs only in the region", "tripodctl explain placement "+snapshot.Key(p).String())
		}
	}
}
