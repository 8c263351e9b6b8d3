package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strings"
)

type metric struct {
	kind, help, directory string
	labels                []string
}

func writeMetrics(p *page, code *source) error {
	metrics := map[string]metric{}
	named, byPackage := map[token.Pos]bool{}, map[string]map[string]function{}
	for _, file := range code.files {
		if byPackage[file.directory] == nil {
			byPackage[file.directory] = map[string]function{}
		}
		maps.Copy(byPackage[file.directory], functionsOf(file.File))
	}
	for _, file := range code.files {
		functions := maps.Clone(byPackage[file.directory])
		maps.Copy(functions, functionsOf(file.File)) // Local functions of different files can have the same name.
		metricFinder{code: code, file: file, functions: functions, metrics: metrics, named: named}.search(file.File, nil)
	}
	for position, found := range named {
		if !found {
			return fmt.Errorf("%s: cannot determine the metric's name: use constants, or a helper in the same package", code.positions.Position(position))
		}
	}
	p.text("This page lists Tripod's own Prometheus metrics. The agent exports those that start with `tripod_agent_`, and hub members export the others.")
	p.text("[Monitoring](../monitoring.md) explains how to scrape them, and [Alerts](alerts.md) lists the rules that use them.")
	p.table("Metric", "Type", "Labels", "Description")
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		m := metrics[name]
		p.row(spans(name), m.kind, spans(m.labels...), p.required(name+" in "+m.directory, m.help))
	}
	return nil
}

// metricFinder finds the calls of Prometheus constructors in one file. It follows calls of helpers in the same package.
type metricFinder struct {
	code      *source
	file      sourceFile
	functions map[string]function
	metrics   map[string]metric
	// named has every constructor call, and whether a metric's name was found for it.
	named map[token.Pos]bool
}

// bindings has the values of a helper's parameters. A value is a string, a []string, a struct as bindings, or nil if unknown.
type bindings map[string]any

func (f metricFinder) search(root ast.Node, scope bindings) {
	for node := range ast.Preorder(root) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		if kind := constructorKind(call); kind != "" {
			f.add(call, kind, scope)
		} else if body, arguments := f.bind(call, scope); body != nil && scope == nil {
			f.search(body, arguments)
		}
	}
}

// constructorKind returns "gauge" for a call of prometheus.NewGaugeVec, and so on.
func constructorKind(call *ast.CallExpr) string {
	if callee, ok := call.Fun.(*ast.SelectorExpr); ok && lastName(callee.X) == "prometheus" {
		for _, kind := range []string{"Counter", "Gauge", "Histogram", "Summary", "Desc"} {
			if strings.HasPrefix(callee.Sel.Name, "New"+kind) {
				return strings.ToLower(kind)
			}
		}
	}
	return ""
}

func (f metricFinder) add(call *ast.CallExpr, kind string, scope bindings) {
	arguments := make([]any, max(3, len(call.Args)))
	for i, argument := range call.Args {
		arguments[i] = f.evaluate(argument, scope)
	}
	options, _ := arguments[0].(bindings)
	labels := arguments[1]
	if kind == "desc" {
		options, labels = bindings{"Name": arguments[0], "Help": arguments[1]}, arguments[2]
	}
	name, _ := options["Name"].(string)
	f.named[call.Pos()] = f.named[call.Pos()] || name != ""
	if name == "" {
		return
	}
	for _, part := range []string{"Subsystem", "Namespace"} {
		if prefix, ok := options[part].(string); ok {
			name = prefix + "_" + name
		}
	}
	// A descriptor has no type, so the naming convention decides.
	if kind == "desc" {
		kind = "gauge"
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}
	}
	m := metric{kind: kind, directory: f.file.directory}
	m.help, _ = options["Help"].(string)
	m.labels, _ = labels.([]string)
	f.metrics[name] = m
}

// bind returns the body of the helper that is called, and the values of its parameters.
func (f metricFinder) bind(call *ast.CallExpr, scope bindings) (*ast.BlockStmt, bindings) {
	callee, ok := call.Fun.(*ast.Ident)
	if !ok {
		return nil, nil
	}
	helper, arguments := f.functions[callee.Name], bindings{}
	for i, name := range helper.parameters[:min(len(helper.parameters), len(call.Args))] {
		if helper.variadic && i == len(helper.parameters)-1 && !call.Ellipsis.IsValid() {
			arguments[name] = f.list(call.Args[i:], scope)
		} else {
			arguments[name] = f.evaluate(call.Args[i], scope)
		}
	}
	return helper.body, arguments
}

func (f metricFinder) evaluate(e ast.Expr, scope bindings) any {
	switch e := e.(type) {
	case *ast.BasicLit:
		return literal(e)
	case *ast.Ident:
		if value, bound := scope[e.Name]; bound {
			return value
		}
		return f.code.constantValue(f.file.directory, e.Name)
	case *ast.BinaryExpr:
		return strings.Join(f.list([]ast.Expr{e.X, e.Y}, scope), "")
	case *ast.CompositeLit:
		if _, isList := e.Type.(*ast.ArrayType); isList {
			return f.list(e.Elts, scope)
		}
		fields := bindings{}
		for _, element := range e.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				fields[lastName(pair.Key)] = f.evaluate(pair.Value, scope)
			}
		}
		return fields
	case *ast.CallExpr:
		return f.evaluateCall(e, scope)
	}
	return nil
}

func (f metricFinder) evaluateCall(call *ast.CallExpr, scope bindings) any {
	switch name := lastName(call.Fun); {
	case name == "append":
		return f.list(call.Args, scope)
	case strings.HasSuffix(name, "Opts") && len(call.Args) == 1: // a conversion
		return f.evaluate(call.Args[0], scope)
	}
	if body, arguments := f.bind(call, scope); body != nil && len(body.List) == 1 {
		if result, ok := body.List[0].(*ast.ReturnStmt); ok && len(result.Results) == 1 {
			if options, ok := result.Results[0].(*ast.CompositeLit); ok && strings.HasSuffix(lastName(options.Type), "Opts") {
				return f.evaluate(options, arguments)
			}
		}
	}
	return nil
}

// list evaluates expressions to one flat list of strings.
func (f metricFinder) list(expressions []ast.Expr, scope bindings) (all []string) {
	for _, e := range expressions {
		switch value := f.evaluate(e, scope).(type) {
		case string:
			all = append(all, value)
		case []string:
			all = append(all, value...)
		}
	}
	return all
}
