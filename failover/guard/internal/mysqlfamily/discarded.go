package mysqlfamily

import (
	"errors"
	"fmt"
	"io/fs"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
)

// discardedFile exists while the data directory has transactions that the next clone may discard.
// MySQL's file lists their GTIDs, and MariaDB's has the history without them.
const discardedFile = "tripod.discarded-gtids"

// Discard gives up the transactions of a former primary that were never acknowledged. The copy then needs a clone.
func (p *Place) Discard(gtids string) error {
	const reason = "the former primary had transactions that were never acknowledged"
	if err := durable.WriteFile(p.Data(ApplyFailureFile), []byte(reason), 0o600); err != nil {
		return err
	}
	return durable.WriteFile(p.Data(discardedFile), []byte(gtids), 0o600)
}

// Discarded returns the argument of Discard, or "".
func (p *Place) Discarded() (string, error) {
	text, err := nofollow.ReadFile(p.Data(discardedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

// CheckNotDiscarded keeps a server from running with transactions that a measurement no longer reports.
func (p *Place) CheckNotDiscarded() error {
	if !Exists(p.Data(discardedFile)) {
		return nil
	}
	return fmt.Errorf("the replica must be cloned again, because it has transactions that were never acknowledged. "+
		"If no other replica is left, delete the file %s in the replica's pod to start it with them", p.Data(discardedFile))
}
