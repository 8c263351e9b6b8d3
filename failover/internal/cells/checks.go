package cells

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// spaceFactor is the free space that a target needs per byte of moving rows, because the copy also writes WAL.
const spaceFactor = 2

// incompatibilities compares the responses to Inspect.
func incompatibilities(source, target call) (problems []string) {
	for _, inspected := range []call{source, target} {
		found := slices.Clone(inspected.Problems)
		for _, finding := range inspected.Findings {
			found = append(found, finding.String())
		}
		if inspected.Protocol < cellcommand.Protocol {
			found = []string{"tripod-guard is too old to verify the moved rows. Update its image in the StatefulSet"}
		}
		for _, problem := range found {
			problems = append(problems, fmt.Sprintf("in cell %s, %s", inspected.cell.name, problem))
		}
	}
	if len(problems) > 0 {
		return problems
	}
	for _, finding := range drift(source, target) {
		problems = append(problems, finding.String())
	}
	var bytes int64
	for _, table := range source.Tables {
		bytes += table.Bytes
	}
	if needed := spaceFactor * bytes; target.FreeBytes > 0 && target.FreeBytes < needed {
		problems = append(problems, fmt.Sprintf("cell %s has %d MiB of free space, but the rows and their WAL need about %d MiB; "+
			"enlarge its volume or move fewer slots", target.cell.name, target.FreeBytes>>20, needed>>20))
	}
	return problems
}

// drift lists the first definitions that one of two cells has and the other lacks.
func drift(a, b call) (findings []cellcommand.Finding) {
	if a.SchemaDigest != "" && a.SchemaDigest == b.SchemaDigest {
		return nil
	}
	for _, pair := range [][2]call{{a, b}, {b, a}} {
		has, lacks := pair[0], pair[1]
		for _, line := range has.Schema {
			if _, found := slices.BinarySearch(lacks.Schema, line); !found && len(findings) < maxFindings {
				findings = append(findings, cellcommand.Finding{Rule: cellcommand.RuleSchemaDrift,
					Message: fmt.Sprintf("cell %s lacks this definition of cell %s: %s", lacks.cell.name, has.cell.name, line)})
			}
		}
	}
	return findings
}

// rowDifference compares the checksums of the moving rows in both cells. It is empty if they are equal.
func rowDifference(tables []v1alpha1.KeyedTable, source, target call) string {
	if len(source.Tables) != len(tables) || len(target.Tables) != len(tables) {
		return "a database did not return the checksum of every table. Update tripod-guard in both cells"
	}
	for i, table := range tables {
		if want, got := source.Tables[i], target.Tables[i]; got != want {
			return fmt.Sprintf("the copy of table %s in cell %s (%d rows, checksum %s) differs from cell %s (%d rows, checksum %s)",
				table.Name, target.cell.name, got.Rows, got.Digest, source.cell.name, want.Rows, want.Digest)
		}
	}
	return ""
}
