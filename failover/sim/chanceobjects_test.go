package sim

import (
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (c *chance) application(name string) {
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name, Labels: map[string]string{"app": name}}}
	mode := func() v1alpha1.FailoverMode {
		return one(c, v1alpha1.FailoverAutomatic, v1alpha1.FailoverAutomatic, v1alpha1.FailoverApproval, v1alpha1.FailoverManual)
	}
	app.Spec.Failover = v1alpha1.FailoverPolicy{WithinRegion: mode(), AcrossRegions: mode(), HoldSeconds: one[int32](c, 1, 10, 600),
		Failback: one(c, v1alpha1.FailbackManual, v1alpha1.FailbackAutomatic)}
	for _, other := range c.s.Applications {
		if c.is(0.3) {
			app.Spec.DependsOn = append(app.Spec.DependsOn, v1alpha1.ApplicationReference{Namespace: "pay", Name: other.Name})
		}
		if c.is(0.05) { // in a circle
			other.Spec.DependsOn = append(other.Spec.DependsOn, v1alpha1.ApplicationReference{Namespace: "pay", Name: name})
		}
	}
	protection := one(c, v1alpha1.ZeroLoss, v1alpha1.MaxAvailability, v1alpha1.Asynchronous)
	home := c.IntN(len(fleet))
	for i := range c.IntN(4) {
		d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: fmt.Sprintf("%s-db%d", name, i)}}
		d.Spec = v1alpha1.DatasetSpec{Driver: "postgresql", Protection: protection}
		for j := range fleet {
			if j == 0 || c.is(0.9) {
				d.Spec.Members = append(d.Spec.Members, v1alpha1.DatasetMember{Cluster: fleet[(home+j)%len(fleet)].Name,
					Link: one(c, v1alpha1.LinkSynchronous, v1alpha1.LinkSynchronous, v1alpha1.LinkAsynchronous)})
			}
		}
		c.stamp(d)
		c.s.Datasets = append(c.s.Datasets, d)
		app.Spec.Datasets = append(app.Spec.Datasets, d.Name)
	}
	if c.is(0.7) {
		g := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}}
		g.Spec = v1alpha1.GlobalServiceSpec{Host: name + ".test", Mode: one(c, v1alpha1.ActiveOnly, v1alpha1.AllHealthy)}
		for _, cl := range fleet {
			if c.is(0.9) {
				g.Spec.Endpoints = append(g.Spec.Endpoints, v1alpha1.ServiceEndpoint{Cluster: cl.Name, Address: cl.Name})
			}
		}
		c.stamp(g)
		c.s.Services = append(c.s.Services, g)
		app.Spec.Services = []string{name}
	}
	if c.is(0.5) {
		p := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}}
		p.Spec.WhenLost = one(c, v1alpha1.WhenLostKeep, v1alpha1.WhenLostMove)
		p.Status.Needs = &v1alpha1.PlacementNeeds{StorageClasses: []string{one(c, "fast", "slow")},
			Shares: []v1alpha1.ShareRequests{{Cluster: fleet[home].Name, Requests: c.room(4)}}}
		c.s.Placements = append(c.s.Placements, p)
		app.Spec.Placements = []string{name}
	}
	c.stamp(app)
	c.s.Applications = append(c.s.Applications, app)
}

func (c *chance) some() v1alpha1.ApplicationSelector {
	var s v1alpha1.ApplicationSelector
	if c.is(0.2) {
		s.LabelSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
			{Key: "app", Operator: one[metav1.LabelSelectorOperator](c, "In", "NotIn", "In", "NotIn", "Nearly"), Values: []string{"app0", "app1"}}}}
		return s
	}
	for _, app := range c.s.Applications {
		if c.is(0.6) {
			s.Names = append(s.Names, v1alpha1.ApplicationReference{Namespace: "pay", Name: app.Name})
		}
	}
	return s
}

func (c *chance) plan(name string) {
	p := &v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: name, Generation: 1}}
	p.Spec = v1alpha1.RecoveryPlanSpec{Applications: c.some(), Use: one(c, v1alpha1.PlanOrdered, v1alpha1.PlanAutomatic, v1alpha1.PlanAutomatic)}
	for i := range c.IntN(3) {
		p.Spec.Waves = append(p.Spec.Waves, v1alpha1.PlanWave{Name: fmt.Sprintf("wave%d", i), Applications: c.some(), Parallelism: int32(c.IntN(3))})
	}
	points := []v1alpha1.HookPoint{"BeforePlan", "AfterPlan", "BeforeWave", "AfterWave", "BeforeRun", "BeforeClose", "AfterClose", "BeforeFence", "AfterFence",
		"BeforePromote", "AfterPromote", "BeforeRoute", "AfterRoute", "BeforeVerify", "AfterVerify", "AfterRun"}
	for i := range c.IntN(4) {
		h := v1alpha1.PlanHook{Name: fmt.Sprintf("hook%d", i), At: one(c, points...), Attempts: int32(c.IntN(3)), TimeoutSeconds: 5,
			OnFailure: one(c, v1alpha1.HookPause, v1alpha1.HookContinue, v1alpha1.HookAbort)}
		if c.is(0.3) {
			s := c.some()
			h.Applications = &s
		}
		if c.is(0.3) {
			h.Job = &v1alpha1.JobHook{In: one(c, v1alpha1.HookActive, v1alpha1.HookTarget, v1alpha1.HookNamed), Image: "tool"}
		}
		p.Spec.Hooks = append(p.Spec.Hooks, h)
	}
	if c.is(0.3) {
		p.Spec.Safety = v1alpha1.SafetyPolicy{MinVantageCenters: int32(c.IntN(3)), MinActiveCenters: int32(c.IntN(4)),
			MaxLostFraction: one[v1alpha1.Fraction](c, "", "0.3", "0.6")}
	}
	p.Spec.Approvals = v1alpha1.ApprovalPolicy{Required: int32(c.IntN(3)), ExpireSeconds: int32(c.IntN(2) * 60)}
	if c.is(0.3) {
		p.Spec.Approvals.Groups = one(c, []string{"dba"}, []string{"system:nodes"})
	}
	c.stamp(p)
	c.s.Plans = append(c.s.Plans, p)
}

func (c *chance) room(most int64) v1alpha1.Resources {
	return v1alpha1.Resources{CPU: *resource.NewQuantity(c.Int64N(most), resource.DecimalSI), Memory: *resource.NewQuantity(c.Int64N(most)<<30, resource.BinarySI)}
}
