// Package vetting finds the options that a database accepts, so that a typing error in one
// parameter neither stops the database nor holds back the others.
package vetting

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Accept returns the options to run with: wanted, but with the value of last for each option that
// the database refuses. try asks the database about a set of options; good is a set that it has
// accepted. If try fails without any option, the database cannot be asked and gets all of wanted.
func Accept(wanted, last map[string]string, try func(options, good map[string]string) error) (accepted map[string]string, refusal error) {
	if maps.Equal(wanted, last) || try(wanted, last) == nil || try(nil, nil) != nil {
		return maps.Clone(wanted), nil
	}
	accepted = map[string]string{}
	maps.Copy(accepted, last)
	both := maps.Clone(accepted)
	maps.Copy(both, wanted)
	// Twice, because one option may need another, as a collation needs its character set.
	for range 2 {
		refusal = nil
		for _, name := range slices.Sorted(maps.Keys(both)) {
			next := maps.Clone(accepted)
			delete(next, name)
			if value, has := wanted[name]; has {
				next[name] = value
			}
			if maps.Equal(next, accepted) {
				continue
			}
			if err := try(next, accepted); err != nil {
				refusal = errors.Join(refusal, fmt.Errorf("%s: %w", name, err))
			} else {
				accepted = next
			}
		}
	}
	return accepted, refusal
}
