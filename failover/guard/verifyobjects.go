package guard

import (
	"context"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// objectVerifier is a Verifier that supports VERIFY_SCOPE_OBJECTS.
type objectVerifier interface {
	// Accounts returns the accounts, passwords and grants, except those that each guard maintains separately.
	Accounts(ctx context.Context) ([]*agentv1.VerifyObject, error)
	// Sequences returns the sequences of a database. With strict, a replica that imports a later snapshot has applied the
	// returned values.
	Sequences(ctx context.Context, database string, strict bool) ([]*agentv1.VerifyObject, error)
}

// objectPages is the rest of a list, which continues after the object named cursor.
type objectPages struct {
	database, cursor string
	rest             []*agentv1.VerifyObject
}

func (v *verification) scope() agentv1.VerifyScope {
	if _, supported := v.parts.Verifier.(objectVerifier); supported {
		return agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS
	}
	return agentv1.VerifyScope_VERIFY_SCOPE_UNSPECIFIED
}

// listObjects queries the database only for the first page.
func (v *verification) listObjects(ctx context.Context, r *agentv1.VerifyRequest, response *agentv1.VerifyResponse) (err error) {
	verifier, supported := v.parts.Verifier.(objectVerifier)
	var objects []*agentv1.VerifyObject
	switch first := len(r.GetCursor()) == 0; {
	case !supported:
		err = fmt.Errorf("the accounts and sequences of this database cannot be compared: %w", ErrRefused)
	case first && r.GetDatabase() == "":
		objects, err = verifier.Accounts(ctx)
	case first:
		objects, err = verifier.Sequences(ctx, r.GetDatabase(), r.GetStrict())
	case r.GetDatabase() == v.objects.database && string(r.GetCursor()) == v.objects.cursor:
		objects = v.objects.rest
	default:
		err = errors.New("the objects were requested out of order. Run tripodctl verify again")
	}
	if v.objects = (objectPages{}); err != nil {
		return err
	}
	response.Objects = objects[:min(len(objects), tablesPerPage)]
	for _, object := range response.GetObjects() {
		object.Name = printableName(object.GetName())
	}
	if response.More = len(objects) > tablesPerPage; response.More {
		v.objects = objectPages{r.GetDatabase(), objects[tablesPerPage-1].GetName(), objects[tablesPerPage:]}
	}
	return nil
}

// printableName keeps different names distinct.
func printableName(name string) string {
	if text := printable(name); text != name {
		return fmt.Sprintf("%s (%x)", text, xxhash.Sum64String(name))
	}
	return name
}
