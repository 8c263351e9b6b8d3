package cellcommand

// Rule names a requirement that a database must meet before its slots can move. docs/cell-schemas.md explains each.
type Rule string

// The rules that Go code checks. The SQL of package schemarules checks the others.
const (
	RuleKeyValue      Rule = "KeyValue"
	RuleReferenceCopy Rule = "ReferenceCopy"
	RuleSchemaDrift   Rule = "SchemaDrift"
	RuleMisplacedRows Rule = "MisplacedRows"
)

// Finding is one violation of a rule.
type Finding struct {
	Rule    Rule   `json:"rule"`
	Message string `json:"message"`
	// SQL removes the obstacle. It is empty if that requires a decision.
	SQL string `json:"sql,omitempty"`
}

func (f Finding) String() string { return f.Message + f.Rule.Suffix() }

// Suffix is how a message names the rule.
func (r Rule) Suffix() string { return " (rule " + string(r) + ")" }
