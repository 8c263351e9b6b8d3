package cells

import (
	"fmt"
	"math/big"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// spaceFactor is the free space that a target needs per byte of moving rows, because the copy also writes WAL.
const spaceFactor = 2

// incompatibilities compares the responses to Inspect, which both describe every table.
func incompatibilities(tables []v1alpha1.KeyedTable, source, target call) (problems []string) {
	for _, inspected := range []call{source, target} {
		for _, problem := range inspected.Problems {
			problems = append(problems, fmt.Sprintf("in cell %s, %s", inspected.cell.name, problem))
		}
	}
	if len(problems) > 0 {
		return problems
	}
	if len(source.Tables) != len(tables) || len(target.Tables) != len(tables) {
		return []string{"a database did not describe all of its sharded tables. This is a bug in Tripod, so please report it"}
	}
	var bytes int64
	for i, table := range tables {
		problems = slices.Concat(problems, missingDefinitions(table, i, source, target), missingDefinitions(table, i, target, source))
		bytes += source.Tables[i].Bytes
		for _, a := range source.Tables[i].Sequences {
			if slices.ContainsFunc(target.Tables[i].Sequences, func(b cellcommand.Sequence) bool { return a.Column == b.Column && collide(a, b) }) {
				problems = append(problems, fmt.Sprintf("sequence %s can generate the same values for column %s.%s in cells %s and %s; "+
					"use ALTER SEQUENCE to give each cell its own range from MINVALUE to MAXVALUE", a.Name, table.Name, a.Column, source.cell.name, target.cell.name))
			}
		}
	}
	if needed := spaceFactor * bytes; target.FreeBytes > 0 && target.FreeBytes < needed {
		problems = append(problems, fmt.Sprintf("cell %s has %d MiB of free space, but the rows and their WAL need about %d MiB; "+
			"enlarge its volume or move fewer slots", target.cell.name, target.FreeBytes>>20, needed>>20))
	}
	return problems
}

// missingDefinitions lists the columns and constraints of table number i that one cell has and the other lacks.
func missingDefinitions(table v1alpha1.KeyedTable, i int, has, lacks call) (problems []string) {
	for _, line := range has.Tables[i].Definition {
		if !slices.Contains(lacks.Tables[i].Definition, line) {
			problems = append(problems, fmt.Sprintf("the schemas differ: table %s has %q in cell %s, but not in cell %s",
				table.Name, line, has.cell.name, lacks.cell.name))
		}
	}
	return problems
}

// collide is true unless two sequences have disjoint ranges, or different remainders of a common step.
func collide(a, b cellcommand.Sequence) bool {
	if a.Max < b.Min || b.Max < a.Min {
		return false
	}
	step := max(1, new(big.Int).GCD(nil, nil, big.NewInt(a.Increment), big.NewInt(b.Increment)).Int64())
	return (a.Next%step-b.Next%step)%step == 0
}
