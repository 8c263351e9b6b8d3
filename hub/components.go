package hub

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	backupcontroller "tripod.dev/tripod/backup/controller"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/internal/archiving"
	"tripod.dev/tripod/hub/internal/datasettls"
	"tripod.dev/tripod/hub/internal/fleetquota"
	"tripod.dev/tripod/hub/term"
	"tripod.dev/tripod/internal/cells/celltemplate"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/cronjobs"
	"tripod.dev/tripod/internal/isolation"
	"tripod.dev/tripod/internal/readiness/capacity"
	"tripod.dev/tripod/internal/readiness/dependencies"
	"tripod.dev/tripod/internal/readiness/history"
	"tripod.dev/tripod/internal/readiness/inspection"
	"tripod.dev/tripod/internal/traffic/mcs"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// components are the features that need nothing but component.Member. A term starts their
// controllers in this order, after those of openLeaderWork.
var components = []component.Component{
	{Name: "standby", NewController: newStandbyController},
	{Name: "backups", NewController: newBackupController},
	{Name: "restorechecks", NewController: backupcontroller.NewRestoreChecks},
	isolation.Component,
	mcs.Component,
	fleetquota.Component,
	inspection.Component,
	celltemplate.Component,
	capacity.Component,
	dependencies.Component,
	cronjobs.Component,
	history.Component,
	datasettls.Component,
	archiving.Component,
}

func (m *controllers) componentMember() component.Member {
	return component.Member{
		RESTConfig: m.apiserver.Loopback(), Client: m.client, Feed: m.apiserver.Feeds().Of, WriteStatus: m.apiserver.Statuses().Update,
		Catalog: m.services.catalog, Clusters: m.clusters, Metrics: m.metrics, Log: m.logger, VerifyLeader: m.store.VerifyLeader,
		IsCurrent: m.apiserver.Statuses().IsCurrent, Incarnation: m.store.Incarnation, Signer: m.identity.EvidenceKey(),
	}
}

func (m *controllers) componentRunnables() (runnables []term.Runnable, _ error) {
	member := m.componentMember()
	member.Cache, member.Forecast = m.services.engine.Cache(), m.services.placements.AfterLoss
	member.Observation = func(dataset types.NamespacedName, cluster string) (*agentv1.DatasetObservation, time.Duration) {
		o, _ := m.senses.observations.Get(fleetstate.CopyKey{Dataset: dataset, Cluster: cluster})
		return o.DatasetObservation, o.Age
	}
	for _, c := range components {
		if c.NewController == nil {
			continue
		}
		run, err := c.NewController(member)
		if err != nil {
			return nil, fmt.Errorf("cannot create the controller %s: %w", c.Name, err)
		}
		runnables = append(runnables, m.inTerm(c.Name, run))
	}
	return runnables, nil
}

func componentAPIs() (apis []component.API) {
	for _, c := range components {
		if c.API != nil {
			apis = append(apis, *c.API)
		}
	}
	return apis
}
