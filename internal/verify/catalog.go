package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxTables bounds the memory of a comparison.
const maxTables = 200_000

// table is a table that exists on at least one of the copies.
type table struct {
	*agentv1.VerifyTable
	database string
}

// String returns the qualified name, and quotes the parts that are not plain identifiers.
func (t table) String() string {
	parts := slices.DeleteFunc([]string{t.database, t.GetSchema(), t.GetName()}, func(part string) bool { return part == "" })
	for i, part := range parts {
		if strings.ContainsFunc(part, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
			parts[i] = strconv.Quote(part)
		}
	}
	return strings.Join(parts, ".")
}

func compareNames(a, b table) int {
	return cmp.Or(cmp.Compare(a.database, b.database), cmp.Compare(a.GetSchema(), b.GetSchema()), cmp.Compare(a.GetName(), b.GetName()))
}

// listTables returns the tables of both copies. The lists only name candidates: whether a table
// exists is decided in a snapshot. It also sets the scope of the comparison.
func (c *comparison) listTables(ctx context.Context) (tables []table, err error) {
	c.scope = agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS
	for _, side := range []Copy{c.primary, c.replica} {
		listed, err := c.listDatabases(ctx, side)
		if err != nil {
			return nil, err
		}
		c.scope = min(c.scope, listed.GetScope())
		for _, database := range listed.GetDatabases() {
			found, err := c.listDatabase(ctx, side, database)
			if errors.Is(err, ErrRefused) || ctx.Err() != nil {
				return nil, cmp.Or(context.Cause(ctx), err)
			} else if err != nil {
				c.addSkipped(table{database: database}.String()+".*", err)
				c.unreadable = append(c.unreadable, database)
			}
			// The sort is stable, so the primary's estimates are kept.
			tables = append(tables, found...)
			slices.SortStableFunc(tables, compareNames)
			if tables = slices.CompactFunc(tables, func(a, b table) bool { return compareNames(a, b) == 0 }); len(tables) > maxTables {
				return nil, fmt.Errorf("the dataset has more than %d tables, which is the limit for a verification", maxTables)
			}
		}
	}
	return tables, nil
}

func (c *comparison) listDatabases(ctx context.Context, side Copy) (listed *agentv1.VerifyResponse, err error) {
	err = c.retry(ctx, func() (err error) {
		listed, err = side(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_LIST_DATABASES})
		return err
	})
	return listed, err
}

func (c *comparison) listDatabase(ctx context.Context, side Copy, database string) (tables []table, err error) {
	var after *agentv1.VerifyTable
	for len(tables) <= maxTables {
		var page *agentv1.VerifyResponse
		if err := c.retry(ctx, func() (err error) {
			page, err = side(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_LIST_TABLES, Database: database, Table: after})
			return err
		}); err != nil {
			return nil, err
		}
		for _, after = range page.GetTables() {
			tables = append(tables, table{after, database})
		}
		if !page.GetMore() || len(page.GetTables()) == 0 {
			break
		}
	}
	return tables, nil
}
