package gatewayapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	// backendPath is followed by a digest of the GlobalService's UID, so that clients cannot reach a standby through it.
	backendPath = reservedPath + "backend/"
	// backendHeader identifies the backend that has answered a request. Its value is the end of the copy's name.
	backendHeader   = "Tripod-Backend"
	backendIDLength = 24
)

// backendCopy is a Service that selects the same pods as the application's Service. Routes refer to the copy, because
// a team chooses the name of its own Service, and a gateway can confuse that name with one in another namespace.
type backendCopy struct {
	name string
	uid  types.UID
	ref  fields
	// id is the value of backendHeader, or empty if the gateway cannot set that header.
	id string
	// populated means that the EndpointSlices list all ready pods of the application's Service.
	populated, hasPods bool
	// unusable means that the routes have another Service, and that the copy is not populated yet.
	unusable bool
	// probes is empty if the entry route has no rule for them.
	probes []proof.Probe
}

// copyState holds the UIDs of the copies that have passed each step.
type copyState struct {
	// A loaded copy may receive requests. A verified copy needs no more probes.
	loaded, verified types.UID
	timer            httproute.ChangeTimer
}

// useCopy writes the copy, and points b at it. An existing route keeps its previous Service until the gateway pods
// have loaded the copy, because Traefik answers 500 for a Service whose EndpointSlices it lacks.
func (u *update) useCopy(ctx context.Context, backend httproute.Backend, b *localBackend) (err error) {
	service := newCopy(u.Pass, backend)
	if b.problem = u.applyLocalService(ctx, backend, service); b.problem != nil {
		u.Split.Await(b.problem)
		if err := u.Get(ctx, u.Service.Namespace, service.Name, service); client.IgnoreNotFound(err) != nil {
			return err
		}
		if service.UID == "" || !u.Created(service) {
			b.ref, err = u.previousRef(ctx, backend, service.Name)
			b.ready = b.ready && b.ref != nil
			return err
		}
	}
	pods, err := u.ReadyAddresses(ctx, service, backend.Port.Name)
	if err != nil {
		return err
	}
	c := &backendCopy{name: service.Name, uid: service.UID, ref: fields{"name": service.Name, "port": backend.Port.Port}, hasPods: len(pods) > 0}
	if u.gateway.traefik { // Traefik stores a backend's filters with its servers, so all references must have the same filters.
		c.id = c.name[len(c.name)-backendIDLength:]
		c.ref["filters"] = setResponseHeader(backendHeader, c.id)
	}
	if b.copy = c; u.state.copy.loaded == c.uid {
		b.ref, b.ready = c.ref, c.hasPods
		return nil
	}
	c.populated = backend.ListsAllPods(ctx, u.Pass, service)
	if b.ref, err = u.previousRef(ctx, backend, c.name); b.ref == nil {
		b.ref, b.ready = c.ref, c.hasPods && u.Status.BackendReady // The last report shows whether the copy served before a restart.
	} else {
		c.unusable = !c.populated
	}
	return err
}

// newCopy derives the name from the backend's name and port, so that a change of either replaces the copy without failed requests.
func newCopy(p *reconcile.Pass, backend httproute.Backend) *corev1.Service {
	original := backend.Service
	service := backend.Copy(backendName(p.Service, "backend", original.Name, fmt.Sprint(backend.Port.Port)))
	service.Spec.IPFamilies, service.Spec.IPFamilyPolicy = original.Spec.DeepCopy().IPFamilies, original.Spec.IPFamilyPolicy
	service.Spec.PublishNotReadyAddresses, service.Spec.SessionAffinity = original.Spec.PublishNotReadyAddresses, original.Spec.SessionAffinity
	for key, value := range original.Annotations {
		if strings.HasPrefix(key, "traefik.io/service.") {
			service.Annotations[key] = value
		}
	}
	return service
}

// previousRef returns the local Service to which the stored routes send requests, or nil if that is the copy or none.
// It is an earlier copy, or the application's Service if an earlier release wrote the routes.
func (u *update) previousRef(ctx context.Context, backend httproute.Backend, copyName string) (fields, error) {
	ports := map[string]int32{backend.Service.Name: backend.Port.Port}
	services, err := reconcile.List(ctx, u.Pass, &corev1.Service{}, u.Service.Namespace, reconcile.OfRoute(u.Service.Name))
	if err != nil {
		return nil, err
	}
	for _, s := range services {
		if s.Annotations[split.AnnotationCopyOf] != "" && s.Name != copyName && len(s.Spec.Ports) > 0 {
			ports[s.Name] = s.Spec.Ports[0].Port
		}
	}
	for _, role := range []string{entryRole, peerRole} {
		stored, err := u.readRoute(ctx, role)
		if err != nil {
			return nil, err
		}
		for name, port := range ports {
			used := stored.sendsTo(name) || stored.sendsTo(limiterName(u.Service, name))
			if used && stored.attachedTo(u.gateway, u.Service.Namespace, u.gateway.Spec.Listeners) {
				return fields{"name": name, "port": port}, nil
			}
		}
	}
	return nil, nil
}

// addBackendRule adds a rule that passes a probe to the copy. The rule stays, so that a restart of the agent changes no route.
func (u *update) addBackendRule(r *route) {
	c := u.backend.copy
	if c == nil || c.unusable || !r.hasRoomForProbe() {
		return
	}
	path := backendPath + digest(u.Service.UID)
	r.rules = append(r.rules, fields{"matches": exactPath(path), "backendRefs": []fields{c.ref}})
	c.probes = []proof.Probe{{Host: r.hostnames[0], Path: path, Header: backendHeader, Token: c.id, StatusBelow: http.StatusInternalServerError}}
}

// proveCopy returns nil once the copy may receive requests. A response from another backend fails the proof.
// An error or no response delays it only for loadTimeout, because the health of the application must not block a failover.
func (u *update) proveCopy(ctx context.Context, listeners []listener) (problem error) {
	c, state, served := u.backend.copy, &u.state.copy, u.entryServed
	if c == nil || state.verified == c.uid || state.loaded == c.uid && !c.hasPods {
		u.driver.backendProver.Forget(u.Key)
		return nil
	}
	var probes []proof.Probe
	if served && c.hasPods {
		probes, _ = u.gateway.probesFor(ctx, u.Pass, listeners, c.probes...) // The proof of the route reports missing pods.
	}
	result := u.driver.backendProver.Check(u.Key, probes, u.requeue())
	answered := result.Pods > 0 && result.Err == nil
	expired := !answered && state.timer.Elapsed(u.Pass, fmt.Sprint(c.uid, served, c.hasPods), loadTimeout)
	if response, ok := errors.AsType[*proof.UnexpectedResponse](result.Err); expired && ok && response.Status < http.StatusInternalServerError {
		problem = reconcile.Failed("BackendConflict", "another backend has answered a probe of Service %s/%s with status %d. "+
			"Check that the gateway runs Traefik 3.7 or later, and that no other route claims the path %s or has a backend with a similar name",
			u.Service.Namespace, c.name, response.Status, response.Path)
	}
	if state.loaded == c.uid {
		if problem == nil && served && (answered || expired) {
			state.verified = c.uid
			u.driver.backendProver.Forget(u.Key)
		}
		return problem
	}
	if problem == nil && c.populated && (answered || expired || !c.hasPods) {
		state.loaded = c.uid
		u.Requeue(0)
	}
	problem = cmp.Or(problem, reconcile.Pending("NotServed", "the gateway pods are still loading Service %s/%s, a copy of the backend Service. "+
		"If this persists, check that Kubernetes creates its EndpointSlices", u.Service.Namespace, c.name))
	// The routes of this pass may use a previous copy. It must not be pruned, and pod updates must wait, because its selector is frozen.
	u.Split.Await(problem)
	return problem
}
