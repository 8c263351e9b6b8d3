package standby

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/internal/cronjobs/gate"
)

// setGate gives a CronJob of the active cluster the start gate that the application asks for. Copies inherit it.
func (p *objectPlan) setGate(wanted *unstructured.Unstructured) {
	switch {
	case p.key.Resource != cronJobs:
	case p.App.Spec.Standby.GatesCronJobs() && p.source(p.key) != nil && gate.Check(wanted) == nil:
		gate.Close(wanted, p.App.Name)
	case gate.Application(wanted) == p.App.Name:
		gate.Remove(wanted)
	}
}

// gateOriginal is the only change that the hub makes to an object that never was a copy.
func (p *objectPlan) gateOriginal() {
	if p.key.Resource != cronJobs || p.live == nil || p.busy {
		return
	}
	wanted := Content(p.live)
	if p.setGate(wanted); !reflect.DeepEqual(wanted, Content(p.live)) {
		p.setWrite(Start, wanted, nil)
	}
}

// inspectCronJob warns of a CronJob that can run twice, unless the application has chosen that.
func inspectCronJob(p *objectPlan, source *unstructured.Unstructured) {
	if p.key.Resource != cronJobs {
		return
	}
	if p.App.Spec.Standby.CronJobs == "" {
		p.reportf(checkCronJobs, "CronJob %s can run twice or skip a schedule during a move. Set spec.standby.cronJobs to AtMostOnce, "+
			"or to PerCluster if its Jobs must start while the hub is unreachable", p.key.Name)
	} else if err := gate.Check(source); err != nil && p.App.Spec.Standby.GatesCronJobs() {
		p.reportf(checkCronJobs, "CronJob %s can run twice or skip a schedule during a move: %v", p.key.Name, err)
	}
}
