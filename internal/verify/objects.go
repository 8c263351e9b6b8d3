package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// No snapshot covers sequences, or MariaDB's accounts. An object therefore differs only if the primary keeps one state
// through confirmingRounds rounds, and the replica shows another state each time, after it has caught up.
const confirmingRounds = 10

// objects maps names to sequences, accounts, passwords or grants.
type objects map[string]*agentv1.VerifyObject

// compareObjects compares the accounts, and then the sequences of each database.
func (c *comparison) compareObjects(ctx context.Context) error {
	c.close(ctx)
	listed, err := c.listDatabases(ctx, c.primary)
	if err != nil {
		return err
	}
	for _, database := range append([]string{""}, listed.GetDatabases()...) {
		if slices.Contains(c.unreadable, database) {
			continue
		}
		differences, err := c.differentObjects(ctx, database)
		if errors.Is(err, ErrRefused) || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if err != nil {
			subject := "the accounts"
			if database != "" {
				subject = "the sequences of database " + table{database: database}.String()
			}
			c.skip(Finding{KeyRange: subject, Message: err.Error()})
		}
		for _, f := range differences {
			c.addDifference(f)
		}
	}
	return nil
}

// differentObjects needs no snapshot if the first lists agree.
func (c *comparison) differentObjects(ctx context.Context, database string) (differences []Finding, _ error) {
	first, err := c.listObjects(ctx, c.primary, database, false)
	if err != nil {
		return nil, err
	}
	replica, err := c.listObjects(ctx, c.replica, database, false)
	if err != nil {
		return nil, err
	}
	suspects := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(first)), maps.Keys(replica)))))
	primary := first
	for round := 0; ; round++ {
		suspects = slices.DeleteFunc(suspects, func(name string) bool {
			return !proto.Equal(primary[name], first[name]) || whyDifferent(primary[name], replica[name]) == ""
		})
		if len(suspects) == 0 || round == confirmingRounds {
			break
		}
		if primary, replica, err = c.listInOrder(ctx, database); err != nil {
			return nil, err
		}
	}
	for _, name := range suspects {
		differences = append(differences, Finding{KeyRange: name, Message: whyDifferent(primary[name], replica[name])})
	}
	return differences, nil
}

// listInOrder lists the replica's objects after it has applied everything that the primary's list shows.
func (c *comparison) listInOrder(ctx context.Context, database string) (primary, replica objects, err error) {
	if err := retry.Sleep(ctx, c.RetryDelay); err != nil {
		return nil, nil, err
	}
	if primary, err = c.listObjects(ctx, c.primary, database, true); err != nil {
		return nil, nil, err
	}
	if err := c.retry(ctx, func() error { return c.open(ctx, database) }); err != nil {
		return nil, nil, err
	}
	c.close(ctx)
	replica, err = c.listObjects(ctx, c.replica, database, false)
	return primary, replica, err
}

func (c *comparison) listObjects(ctx context.Context, side Copy, database string, strict bool) (found objects, err error) {
	if err := c.retry(ctx, func() error {
		began := time.Now()
		defer func() { c.busy += time.Since(began) }()
		found = objects{}
		for cursor := ""; len(found) <= maxTables; {
			page, err := side(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_LIST_OBJECTS, Database: database,
				Cursor: []byte(cursor), Strict: strict})
			for _, object := range page.GetObjects() {
				found[object.GetName()], cursor = object, object.GetName()
			}
			if err != nil || !page.GetMore() || len(page.GetObjects()) == 0 {
				return err
			}
		}
		return fmt.Errorf("there are more than %d, which is the limit for a verification", maxTables)
	}); err != nil {
		return nil, err
	}
	return found, c.throttle(ctx)
}

// whyDifferent takes nil for an object that does not exist. A sequence may be ahead on the replica, because that only skips values.
func whyDifferent(primary, replica *agentv1.VerifyObject) string {
	switch {
	case primary.GetExempt() || replica.GetExempt(), primary == nil && replica == nil:
		return ""
	case replica == nil:
		return "it is missing on the replica"
	case primary == nil:
		return "it exists only on the replica"
	case primary.GetChecksum() != replica.GetChecksum():
		return "it differs on the replica"
	}
	wanted, wantedKnown := new(big.Int).SetString(primary.GetNextValue(), 10)
	held, heldKnown := new(big.Int).SetString(replica.GetNextValue(), 10)
	if wantedKnown && heldKnown && held.Cmp(wanted) < 0 {
		return "it is behind on the replica, and could repeat values after a promotion"
	}
	return ""
}
