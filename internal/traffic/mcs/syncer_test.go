package mcs

import (
	"context"
	"errors"
	"testing"

	"k8s.io/client-go/tools/cache"
)

func TestADeposedLeaderWritesNothing(t *testing.T) {
	deposed := errors.New("not the leader")
	s := &clusterSyncer{verifyLeader: func(context.Context) error { return deposed }} // It has no cache or client, so using one panics.
	if err := s.reconcile(t.Context(), cache.ObjectName{Namespace: "shop", Name: "quotes"}); !errors.Is(err, deposed) {
		t.Errorf("reconcile returned %v, want %v", err, deposed)
	}
}
