package hook

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/cel-go/cel"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/condition"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// wait evaluates the condition until it is true. One that cannot be evaluated yet,
// because a field is not there, is not true; its last error is told in the end.
func (r *Runner) wait(ctx context.Context, c failover.HookCall) (string, error) {
	program, err := condition.Compile(c.Hook.Wait.Condition)
	if err != nil {
		return "", err
	}
	if r.cfg.View == nil {
		return "", errors.New("the wait hook cannot be evaluated: this hub is not configured to provide cluster state (the CEL variable \"view\")")
	}
	ticker := time.NewTicker(r.cfg.Pace)
	defer ticker.Stop()
	for {
		met, err := r.evaluate(ctx, program, c.Run)
		if met {
			return "the condition is true", nil
		}
		select {
		case <-ctx.Done():
			return "", errors.Join(fmt.Errorf("the wait hook's condition %q is not true", c.Hook.Wait.Condition), err)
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
		return false, fmt.Errorf("pass the run to the condition: %w", err)
	}
	view, err := r.cfg.View(ctx)
	if err != nil {
		return false, fmt.Errorf("read the view: %w", err)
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
		return false, fmt.Errorf("evaluate the wait hook's condition: %w", err)
	}
	met, ok := value.Value().(bool)
	if !ok {
		return false, fmt.Errorf("the wait hook cannot be evaluated: the condition is a %s, want a bool", value.Type().TypeName())
	}
	return met, nil
}
