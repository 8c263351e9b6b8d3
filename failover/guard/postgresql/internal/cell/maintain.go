package cell

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/cells/schemarules"
)

// The limits keep a response below the size of a gRPC message.
const (
	maxFindings    = 100
	maxSchemaBytes = 1 << 20
)

// maintainer has the step that keeps a cell's sequences and reference tables in order, and reports on its schema.
type maintainer struct{ *command }

func (c maintainer) maintain(ctx context.Context) (err error) {
	if err := sequences(c).maintain(ctx); err != nil {
		return err
	}
	if err := c.references.maintain(ctx, c.command); err != nil {
		return err
	}
	if err := c.narrowOlderCopies(ctx); err != nil {
		return err
	}
	if err := c.misplaced.update(ctx, c.command); err != nil {
		return err
	}
	if c.response.Empty, err = isEmpty(ctx, c.db); err != nil {
		return err
	}
	if c.response.Problems, err = c.audit(ctx); err != nil {
		return err
	}
	c.response.Findings = append(c.response.Findings, c.misplaced.last.findings[:min(maxFindings, len(c.misplaced.last.findings))]...)
	return nil
}

// narrowOlderCopies replaces what an older guard has recorded for a table's name, so that it ends when the ownership check is bypassed.
func (c maintainer) narrowOlderCopies(ctx context.Context) error {
	if len(c.state.Copied) == 0 {
		return nil
	}
	all, err := c.describeTables(ctx)
	next := c.state
	next.Copied = maps.Clone(next.Copied)
	for _, t := range all.usable() {
		if len(t.Repairs) == 0 {
			next.markCopied(t, next.olderCopies(t))
			delete(next.Copied, t.id())
		}
	}
	if err != nil || reflect.DeepEqual(next.Copied, c.state.Copied) {
		return err
	}
	return c.save(ctx, next, func() error { return nil })
}

// audit sets the response's findings and schema. It describes the work that must end before the cell takes part in a move.
func (c maintainer) audit(ctx context.Context) (unfinishedWork []string, err error) {
	findings, err := schemarules.Check(ctx, c.db.Conn, c.Layout, c.Scheme.Hashed)
	if err != nil {
		return nil, err
	}
	schema, err := column[string](ctx, c.db, render("definition.sql", nil), c.Layout)
	if err != nil {
		return nil, err
	}
	text := strings.Join(schema, "\n")
	c.response.Schema, c.response.SchemaDigest = schema, fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
	if len(text) > maxSchemaBytes {
		c.response.Schema = []string{"database: a schema of more than 1 MiB with checksum " + c.response.SchemaDigest}
	}
	outsideLane, err := sequences(c).outsideLane(ctx)
	if outsideLane != "" {
		unfinishedWork = append(unfinishedWork, outsideLane)
	}
	failing, waiting := c.references.check(c.command)
	c.response.Findings = slices.Concat(failing, findings[:min(maxFindings, len(findings))])
	return append(unfinishedWork, waiting...), err
}
