package csiaddons

import (
	"errors"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
)

func TestFencedPrimaryIsPromotedInTheSameEpochOnlyAtALaterRevision(t *testing.T) {
	c := driver.Call{Incarnation: 2, Epoch: 5, Revision: 7, Dataset: driver.Dataset{Cluster: "south"}}
	fenced, _ := memory{Mode: modePrimary, Whole: true, HeldEpoch: 2}.fence(c)
	if _, err := fenced.promote(c, time.Time{}); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("a promotion at the fence's revision returned %v", err)
	}
	c.Revision++
	if _, err := fenced.promote(c, time.Time{}); err != nil {
		t.Error(err)
	}
}
