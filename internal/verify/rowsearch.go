package verify

import (
	"cmp"
	"context"
	"fmt"
)

// rowSearch finds the first row that differs in the chunk at a scan's cursor.
type rowSearch struct {
	*comparison
	scan *tableScan
}

// locate opens a new snapshot for each retry, because a failed read ends its snapshot.
// The difference is proven already, and a search that keeps failing only makes the description less precise.
func (r rowSearch) locate(ctx context.Context) (keyRange, message string) {
	err := r.retry(ctx, func() (err error) {
		renewed := r.snapshot == ""
		if renewed {
			if err := r.open(ctx, r.scan.database); err != nil {
				return err
			}
		}
		if keyRange, message, err = r.bisect(ctx, renewed); err != nil {
			r.close(ctx)
		}
		return err
	})
	if err != nil {
		return "", "some rows differ, and the search for the first one failed: " + err.Error()
	}
	return keyRange, message
}

// bisect halves the chunk until one row is left. Its reads must be strict in a snapshot that has not confirmed the difference.
func (r rowSearch) bisect(ctx context.Context, strict bool) (keyRange, message string, _ error) {
	cursor := r.scan.cursor
	for remaining := max(1, r.scan.GetChunkSize()); remaining > 0; {
		limit := max(1, remaining/2)
		read, err := r.read(ctx, r.scan.table, cursor, limit, strict)
		switch err = cmp.Or(err, unusable(read), r.throttle(ctx)); {
		case err != nil:
			return "", "", err
		case !read.comparable() || read.primary.GetDefinition() != r.scan.definition:
			return "", "", errSchemaChanged
		case read.equal():
			cursor, remaining = read.primary.GetNextCursor(), remaining-limit
		case limit > 1:
			remaining = limit
		default:
			keyRange, message = describeRows(read.primary.GetLastKey(), read.replica.GetLastKey())
			return keyRange, message, nil
		}
	}
	return "", "some rows differed, but the table changed before the first one was found", nil
}

// describeRows takes the keys of the first rows at which the copies disagree. A key is empty if
// that copy has no row there.
func describeRows(primary, replica string) (keyRange, message string) {
	switch {
	case primary == replica:
		return primary, "the row's contents differ"
	case replica == "":
		return primary, "the row is missing on the replica"
	case primary == "":
		return replica, "the row exists only on the replica"
	}
	return fmt.Sprintf("between (%s) and (%s)", primary, replica),
		"a row in this range exists on only one of the two servers"
}
