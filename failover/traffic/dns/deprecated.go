package dns

import "context"

// Withdraw removes a service's records.
//
// Deprecated: use Forget.
func (t *Table) Withdraw(_ context.Context, service string) error {
	t.Forget(func(name string) bool { return name == service })
	return nil
}
