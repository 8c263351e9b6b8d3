// Package condition is the language of a hook's condition: CEL over the objects of the
// hub. The API server refuses what does not compile, preflight tells of what was
// written before that, and the engine evaluates.
package condition

import (
	"fmt"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"
)

// costLimit bounds one evaluation, in CEL's units: some thousand objects with a
// condition over each.
const costLimit = 10_000_000

// Run is the variable that holds the run whose hook it is, as the API shows it.
const Run = "run"

// Lists are the variables that hold the hub's objects, as the API shows them.
var Lists = []string{"clusters", "applications", "datasets", "services"}

// Compile reads a condition; its value must be a truth value. In its program, routeProven is always false.
func Compile(text string) (cel.Program, error) {
	return CompileWithRoutes(text, func(string) (bool, error) { return false, nil })
}

// CompileWithRoutes is like Compile, but the CEL function routeProven("NAMESPACE/NAME") calls proven.
func CompileWithRoutes(text string, proven func(service string) (bool, error)) (cel.Program, error) {
	binding := cel.UnaryBinding(func(service ref.Val) ref.Val {
		ok, err := proven(fmt.Sprint(service.Value()))
		if err != nil {
			return types.WrapErr(err)
		}
		return types.Bool(ok)
	})
	options := []cel.EnvOption{cel.OptionalTypes(), cel.Variable(Run, cel.DynType),
		cel.Function("routeProven", cel.Overload("routeProven_string", []*cel.Type{cel.StringType}, cel.BoolType, binding))}
	for _, name := range Lists {
		options = append(options, cel.Variable(name, cel.ListType(cel.DynType)))
	}
	env, err := cel.NewEnv(options...)
	if err != nil {
		return nil, fmt.Errorf("cannot create the CEL environment for conditions: %w", err)
	}
	ast, issues := env.Compile(text)
	if issues.Err() != nil {
		return nil, fmt.Errorf("condition is not valid: %w", issues.Err())
	}
	if out := ast.OutputType(); out != cel.BoolType && out != cel.DynType {
		return nil, fmt.Errorf("the CEL condition returns a value of type %s instead of a bool. Write an expression that returns true or false", out)
	}
	program, err := env.Program(ast, cel.CostLimit(costLimit), cel.InterruptCheckFrequency(100))
	if err != nil {
		return nil, fmt.Errorf("cannot prepare the condition: %w", err)
	}
	return program, nil
}
