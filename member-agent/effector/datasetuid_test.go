package effector

import (
	"errors"
	"testing"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestANewDatasetOfTheSameNameBeginsAtEpochOne(t *testing.T) {
	s := &replica{}
	s.assign("first")
	if err := s.admit(1, 7, 100); err != nil {
		t.Fatal(err)
	}
	s.assign("") // an older hub member leads
	s.assign("first")
	if err := s.admit(1, 1, 200); !errors.Is(err, driver.ErrOlder) {
		t.Errorf("an old epoch of the same Dataset gets %v", err)
	}
	s.assign("second")
	if err := s.admitRole(&agentv1.RoleGrant{Uid: "second", Epoch: 1}, 1, 200); err != nil {
		t.Error(err)
	}
	if s.admitRole(&agentv1.RoleGrant{Uid: "first", Epoch: 8}, 1, 150) == nil {
		t.Error("a delayed command for the deleted Dataset is accepted")
	}
}
