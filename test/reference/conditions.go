package main

import (
	"cmp"
	"go/ast"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	apiDirectory     = "hub/api/v1alpha1"
	routingDirectory = "member-agent/internal/traffic"
)

var camelCase = regexp.MustCompile(`^[A-Z][A-Za-z]*[a-z][A-Za-z]*$`)

func writeConditions(p *page, code *source) error {
	p.text("This page lists the condition types and the reasons that Tripod reports. Scripts can rely on both, but not on the text of a message.")
	p.heading(2, "Condition types")
	p.table("Type", "Description")
	conditions := map[string]string{}
	maps.Copy(conditions, code.descriptions.Conditions)
	for _, c := range code.constants {
		if strings.HasPrefix(c.name, "Condition") && c.directory == apiDirectory {
			conditions[c.value] = cmp.Or(conditions[c.value], code.withValues(c.directory, c.comment))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(conditions)) {
		p.row(spans(name), p.required("condition "+name, conditions[name]))
	}
	p.heading(2, "Reasons")
	p.text("A reason appears in a condition, in the status of a run or in an Event. The message next to it names the object and the cause. " +
		"The last column names the packages that declare or report the reason.")
	p.text("Some conditions use another value as their reason, such as a run's phase, a maintenance stage or a preflight check. Those are not listed here.")
	p.table("Reason", "Description", "Source")
	reasons := findReasons(code)
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		r := reasons[name]
		slices.Sort(r.directories)
		description := cmp.Or(code.descriptions.Reasons[name], r.description)
		p.row(spans(name), p.required("reason "+name+" in "+r.directories[0], description), spans(slices.Compact(r.directories)...))
	}
	return nil
}

type reason struct {
	description string
	directories []string
}

// findReasons finds constants that are named or typed as reasons, and literals that are used as reasons.
func findReasons(code *source) map[string]reason {
	reasons := map[string]reason{}
	add := func(value, directory, description string) {
		if r := reasons[value]; camelCase.MatchString(value) {
			reasons[value] = reason{cmp.Or(r.description, description), append(r.directories, directory)}
		}
	}
	for _, c := range code.constants {
		if strings.HasPrefix(strings.ToLower(c.name), "reason") || strings.HasSuffix(c.typeName, "Reason") {
			add(c.value, c.directory, code.withValues(c.directory, c.comment))
		}
	}
	functions := map[string]map[string]function{}
	for _, file := range code.files {
		inPackage := functionsOf(file.File)
		maps.Copy(inPackage, functions[file.directory])
		functions[file.directory] = inPackage
	}
	for _, file := range code.files {
		visible := maps.Clone(functions[file.directory])
		maps.Copy(visible, functionsOf(file.File))
		if strings.HasPrefix(file.directory, routingDirectory) { // The traffic drivers report through a shared package.
			maps.Copy(visible, functions[routingDirectory+"/reconcile"])
		}
		for node := range ast.Preorder(file.File) {
			for name, value := range assignments(node, visible) {
				if strings.EqualFold(name, "reason") {
					add(literal(value), file.directory, "")
				}
			}
		}
	}
	return reasons
}

// assignments returns the values that a node gives to fields, variables or parameters, by name.
func assignments(node ast.Node, functions map[string]function) map[string]ast.Expr {
	var names []string
	var values []ast.Expr
	switch node := node.(type) {
	case *ast.KeyValueExpr:
		names, values = []string{lastName(node.Key)}, []ast.Expr{node.Value}
	case *ast.AssignStmt:
		for _, target := range node.Lhs {
			names = append(names, lastName(target))
		}
		values = node.Rhs
	case *ast.CallExpr:
		names, values = functions[lastName(node.Fun)].parameters, node.Args
	default:
		return nil
	}
	assigned := map[string]ast.Expr{}
	for i := range min(len(names), len(values)) {
		assigned[names[i]] = values[i]
	}
	return assigned
}
