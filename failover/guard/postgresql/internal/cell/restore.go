package cell

import (
	"context"
	"strconv"

	"tripod.dev/tripod/internal/cells/slots"
)

// releasedEpochAfter returns ReleasedEpoch as it is once the cell owns only these slots.
func (s state) releasedEpochAfter(owned slots.Set) int64 {
	epoch := s.ReleasedEpoch
	for _, r := range s.Ranges {
		if r.Cell == s.Cell && r.MovingTo != "" && !owned.Has(r.First) {
			epoch = max(epoch, r.Epoch)
		}
	}
	return epoch
}

// recordReleasedEpoch lets the ownership check recognize a data directory that was replaced by a backup from before a move.
func (s *session) recordReleasedEpoch(ctx context.Context) error {
	if s.state.ReleasedEpoch <= s.recordedEpoch {
		return nil
	}
	var path string
	var epoch int64
	err := s.db.QueryRow(ctx, "SELECT tripod_cell.epoch_file(), greatest($1, tripod_cell.released_epoch())", s.state.ReleasedEpoch).Scan(&path, &epoch)
	if err != nil {
		return err
	}
	if err := s.cfg.WriteFile(path, strconv.AppendInt(nil, epoch, 10)); err != nil {
		return err
	}
	s.recordedEpoch = epoch
	return nil
}
