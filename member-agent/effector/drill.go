package effector

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/member-agent/drill"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// isReadOnly reports whether a verb leaves the dataset unchanged, and so needs no ordering with those that
// change it.
func isReadOnly(v agentv1.Verb) bool {
	switch v {
	case agentv1.Verb_VERB_PROBE, agentv1.Verb_VERB_CATCH_UP, agentv1.Verb_VERB_CHECK_SYNC, agentv1.Verb_VERB_DRILL_START, agentv1.Verb_VERB_DRILL_STOP,
		agentv1.Verb_VERB_STAGE_RESTORE:
		return true
	}
	return false
}

// startDrill starts a drill on a copy of this replica. It does not take the operation lock, so replication
// and all other work continue.
func (e *Effector) startDrill(ctx context.Context, d *agentv1.Directive, role *agentv1.RoleGrant) (*driver.Observation, string, error) {
	if own, can := e.drivers[role.GetDriver()].(driver.Driller); can {
		message, err := own.StartDrill(ctx, drillOf(d, e.dataset(role)))
		return nil, message, err
	}
	o, err := e.drillRequest(d, role)
	if err != nil {
		return nil, "", err
	}
	status, address, ok := e.guards.Host(o.Namespace, o.Dataset).Status()
	if !ok || status.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_REPLICA {
		return nil, "", fmt.Errorf("dataset %s/%s: a drill requires a running standby: %w", o.Namespace, o.Dataset, driver.ErrRefused)
	}
	o.Source = address
	if o.TLS, err = e.drillMaterial(ctx, o); err != nil {
		return nil, "", err
	}
	message, err := e.cfg.Drills.Start(ctx, o)
	return nil, message, err
}

func (e *Effector) stopDrill(ctx context.Context, d *agentv1.Directive, role *agentv1.RoleGrant) (*driver.Observation, string, error) {
	const done = "its temporary resources were removed"
	if own, can := e.drivers[role.GetDriver()].(driver.Driller); can {
		return nil, done, own.StopDrill(ctx, drillOf(d, e.dataset(role)))
	}
	o, err := e.drillRequest(d, role)
	if err != nil {
		return nil, "", err
	}
	return nil, done, e.cfg.Drills.Stop(ctx, o)
}

func drillOf(d *agentv1.Directive, set driver.Dataset) driver.Drill {
	return driver.Drill{Run: d.GetRun(), RunUID: runUID(d), Incarnation: d.GetIncarnation(), Dataset: set}
}

func (e *Effector) drillRequest(d *agentv1.Directive, role *agentv1.RoleGrant) (drill.Order, error) {
	k := keyOf(d.GetDataset())
	needs := e.cfg.Catalog.Find(role.GetDriver()).Guard
	if e.cfg.Drills == nil || needs == nil {
		return drill.Order{},
			fmt.Errorf("dataset %s: drills with driver %q are not possible in cluster %s: %w", k, role.GetDriver(), e.cfg.Cluster, driver.ErrRefused)
	}
	o := drill.Order{Run: d.GetRun(), RunUID: runUID(d), Incarnation: d.GetIncarnation(), Namespace: k.namespace, Dataset: k.name,
		StatefulSet: statefulSet(role).Name, Secret: credentialsSecret(role), SecretKeys: needs.SecretKeys,
		Driver: role.GetDriver(), Options: needs.Options(role.GetParameters()), Timeout: time.Duration(d.GetDeadlineMillis()) * time.Millisecond}
	if len(d.GetApplicationDrill()) == 0 {
		return o, nil
	}
	if err := json.Unmarshal(d.GetApplicationDrill(), &o.Application); err != nil {
		return o, fmt.Errorf("dataset %s: cannot decode the drill's request for the application: %w", k, err)
	}
	if needs.ClientOptions != nil {
		o.ClientOptions = needs.ClientOptions(role.GetParameters())
	}
	for _, peer := range role.GetPeers() {
		if address := peer.GetAddress(); address != "" {
			o.Replicas = append(o.Replicas, address)
		}
	}
	return o, nil
}

// runUID is the last part of an ID RUN/STEP.DATASET/ATTEMPT/UID. An older hub's IDs end
// with the attempt.
func runUID(d *agentv1.Directive) string {
	if parts := strings.Split(d.GetId(), "/"); len(parts) > 3 {
		return parts[3]
	}
	return ""
}
