package hook

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/cel-go/cel"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/condition"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/trafficshift"
)

// wait evaluates the condition until it is true. One that cannot be evaluated yet,
// because a field is not there, is not true; its last error is told in the end.
func (r *Runner) wait(ctx context.Context, c failover.HookCall) (string, error) {
	var routes routeProofs
	program, err := condition.CompileWithRoutes(c.Hook.Wait.Condition, func(service string) (bool, error) {
		return routes.proven(ctx, r.cfg.Hub, c.Application.Namespace, service)
	})
	if err != nil {
		return "", err
	}
	if r.cfg.View == nil {
		return "", errors.New(
			"the hook's wait condition cannot be evaluated, because this hub is not configured to give hooks the state of clusters and applications")
	}
	ticker := time.NewTicker(r.cfg.Pace)
	defer ticker.Stop()
	for {
		routes.read = map[client.ObjectKey]*v1alpha1.GlobalService{}
		met, err := r.evaluate(ctx, program, c.Run)
		if met {
			return "the condition that the hook waited for is true", nil
		}
		select {
		case <-ctx.Done():
			return "", errors.Join(fmt.Errorf("the condition %q is not true", c.Hook.Wait.Condition), routes.reason, err)
		case <-ticker.C:
		}
	}
}

func (r *Runner) evaluate(ctx context.Context, program cel.Program, begun *v1alpha1.RecoveryRun) (bool, error) {
	now := &v1alpha1.RecoveryRun{}
	if r.cfg.Hub == nil || r.cfg.Hub.Get(ctx, client.ObjectKeyFromObject(begun), now) != nil || now.UID != begun.UID {
		now = begun
	}
	run, err := runtime.DefaultUnstructuredConverter.ToUnstructured(now)
	if err != nil {
		return false, fmt.Errorf("cannot pass the run's state to the hook's wait condition: %w", err)
	}
	view, err := r.cfg.View(ctx)
	if err != nil {
		return false, fmt.Errorf("cannot read the state of clusters and applications for the hook's wait condition: %w", err)
	}
	input := map[string]any{condition.Run: run}
	for _, name := range condition.Lists {
		input[name] = []any{}
		if list, ok := view[name]; ok {
			input[name] = list
		}
	}
	value, _, err := program.ContextEval(ctx, input)
	if err != nil {
		return false, fmt.Errorf("cannot evaluate the condition: %w", err)
	}
	met, ok := value.Value().(bool)
	if !ok {
		return false, fmt.Errorf("the condition must evaluate to true or false, but its result has the type %s", value.Type().TypeName())
	}
	return met, nil
}

// routeProofs implements the CEL function routeProven. It reads from the API server, because the cached view may
// still show the proof of the route that the run has just replaced.
type routeProofs struct {
	// read holds the GlobalServices of the current evaluation.
	read map[client.ObjectKey]*v1alpha1.GlobalService
	// reason says why the last route that was checked is not proven.
	reason error
}

// proven accepts NAMESPACE/NAME, or a NAME in the given namespace.
func (p *routeProofs) proven(ctx context.Context, hub client.Reader, namespace, service string) (bool, error) {
	key := client.ObjectKey{Namespace: namespace, Name: service}
	if namespace, name, ok := strings.Cut(service, "/"); ok {
		key = client.ObjectKey{Namespace: namespace, Name: name}
	}
	if key.Namespace == "" || key.Name == "" {
		return false, fmt.Errorf("routeProven() needs the NAMESPACE/NAME of a GlobalService, not %q", service)
	}
	if p.read[key] == nil {
		g := &v1alpha1.GlobalService{}
		if err := hub.Get(ctx, key, g); err != nil {
			return false, fmt.Errorf("cannot read GlobalService %s: %w", key, err)
		}
		p.read[key] = g
	}
	p.reason = trafficshift.Unproven(p.read[key])
	return p.reason == nil, nil
}
