package applier

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/member-agent/internal/release/podupdate"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

func (i identity) isService() bool { return i.group == "" && i.kind == "Service" }

func (i identity) workloadKey() podupdate.Key {
	return podupdate.Key{Kind: i.kind, Namespace: i.namespace, Name: i.name}
}

func workloadIdentity(key podupdate.Key) identity {
	return identity{"apps", key.Kind, key.Namespace, key.Name}
}

func (a *Applier) newPodUpdates(client kubernetes.Interface) *podupdate.Controller {
	return podupdate.New(podupdate.Config{
		Client: client, Namespace: a.config.Namespace, Apply: a.cluster.apply, Routes: a.config.Routes, Log: a.config.Log,
		Changed: func(key podupdate.Key) { a.queue.Add(workloadIdentity(key)) },
		Withdrawn: func(key podupdate.Key) bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			id := workloadIdentity(key)
			return a.ledger.complete && a.ledger.orders[id].manifest == nil || a.outcomes[id].optedOut
		},
	})
}

// RecheckPodUpdates must be called when an answer of Config.Routes for a namespace may have changed. The empty
// namespace means all. It does not block.
func (a *Applier) RecheckPodUpdates(namespace string) {
	if a.podUpdates != nil {
		a.podUpdates.Recheck(namespace)
	}
}

// usesPodUpdates reports whether the object is a workload that has a pod update, or may need one. It refuses a manifest
// that is older than the update's, which the workload itself may not have yet.
func (p *placing) usesPodUpdates(ctx context.Context) (bool, error) {
	if p.podUpdates == nil || p.id.group != "apps" || p.id.kind != "Deployment" && p.id.kind != "StatefulSet" {
		return false, nil
	}
	manifest, err := p.podUpdates.Manifest(ctx, p.id.workloadKey())
	if manifest == nil {
		return p.order.podUpdate != nil, err
	}
	p.updating = true
	at := stampOf(manifest)
	if p.order.version == 0 && at.version != 0 && p.order.seen == at.seen { // A whole state never has a pod update.
		return true, fmt.Errorf("the agent is updating the pods of %s, and ignored a manifest from a hub member that does not send pod updates", p.id)
	}
	return true, p.refuseIfBefore(at)
}

// handOver sets progress if a pod update writes the workload.
func (p *placing) handOver(ctx context.Context, live *unstructured.Unstructured) (err error) {
	key, update := p.id.workloadKey(), p.order.podUpdate
	request := &podupdate.Request{Manifest: p.wanted, Update: update, MissingDependency: p.missingDependency(), Ports: p.ports}
	p.progress, err = p.podUpdates.Submit(ctx, key, request)
	if err == nil && p.progress == nil && update != nil && (len(update.GetCandidate()) > 0 || update.GetRetire() || !covers(live.Object, p.wanted.Object)) {
		p.progress, err = p.podUpdates.Start(ctx, key, request, live)
	}
	return err
}

// missingDependency names an object that the workload's new pods must wait for. That object's next outcome queues the workload.
func (p *placing) missingDependency() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.dependents, p.id)
	for _, dependency := range p.order.podUpdate.GetDependencies() {
		id := identity{"", dependency.GetKind(), p.id.namespace, dependency.GetName()}
		if last := p.outcomes[id].applied; last == nil || last.order.seen.Before(Seen{p.order.seen.Incarnation, dependency.GetRevision()}) {
			p.dependents[p.id] = id
			return id.String()
		}
	}
	return ""
}

func (a *Applier) queueDependentsLocked(applied identity) {
	for workload, dependency := range a.dependents {
		if dependency == applied {
			delete(a.dependents, workload)
			a.queue.Add(workload)
		}
	}
}

// examinePodUpdate is examine for a workload that usesPodUpdates.
func (p *placing) examinePodUpdate(ctx context.Context, live *unstructured.Unstructured) (waits bool) {
	r := p.result
	if p.progress == nil && len(p.order.podUpdate.GetCandidate()) > 0 { // The workload was just created or adopted.
		p.progress = &podupdate.Result{Message: unobserved}
	}
	if p.progress == nil {
		waits, r.PodUpdate = p.examine(ctx, live), podupdate.SteadyStatus(live)
	} else {
		r.State, r.PodUpdate, r.Message, r.Stuck = stateOf(live), p.progress.Status, p.progress.Message, p.progress.Stuck
		r.Healthy, waits = r.Message == "", r.Message != ""
		if selector := podSelector(live); waits && !r.Stuck && p.progress.UnreadyPods && selector != nil {
			pods, _ := p.cluster.pods(ctx, live.GetNamespace(), selector) // Without them, the message names no cause.
			if cause := p.whyPodsWait(ctx, pods); cause != "" {
				r.Stuck, r.Message = true, r.Message+"; "+cause
			}
		}
	}
	if p.order.podUpdate == nil {
		r.PodUpdate = nil
	}
	return waits
}

// keepGate keeps the key that a pod update has added to a Service's selector, which an apply replaces as a whole.
// It reports whether the key belongs to no update, as after a restore from a backup, so that it must be removed.
func (p *placing) keepGate(ctx context.Context, live *unstructured.Unstructured) (abandoned bool, _ error) {
	p.wanted.SetResourceVersion(live.GetResourceVersion()) // An update may add or remove the key at any time.
	id, value := live.GetLabels()[split.LabelPodUpdate], text(live, "spec", "selector", split.LabelServing)
	if selector, _, _ := unstructured.NestedMap(p.wanted.Object, "spec", "selector"); id == "" || value == "" || len(selector) == 0 {
		return false, nil
	}
	if inProgress, err := p.podUpdates.InProgress(ctx, id); !inProgress {
		return true, err
	}
	return false, unstructured.SetNestedField(p.wanted.Object, value, "spec", "selector", split.LabelServing)
}
