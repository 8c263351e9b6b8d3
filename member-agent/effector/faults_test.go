package effector

import (
	"net"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestDiagnose(t *testing.T) {
	with := func(h *agentv1.DatabaseHealth) *agentv1.GuardStatus {
		return &agentv1.GuardStatus{Formed: true, Health: h}
	}
	idle := with(&agentv1.DatabaseHealth{Idle: true})
	for name, tc := range map[string]struct {
		symptoms
		answers bool
		want    v1alpha1.FaultReason
	}{
		"an idle database":                          {symptoms{status: idle}, false, ""},
		"an idle database that answers nothing":     {symptoms{status: idle, queriesFail: true}, false, v1alpha1.FaultUnresponsive},
		"an idle database that refuses the agent":   {symptoms{status: idle, queriesFail: true}, true, ""},
		"an overloaded database":                    {symptoms{status: with(&agentv1.DatabaseHealth{}), queriesFail: true}, false, ""},
		"a released guard, which reports no health": {symptoms{status: with(nil), queriesFail: true}, false, ""},
		"a stopped postmaster with busy sessions":   {symptoms{status: with(&agentv1.DatabaseHealth{Suspended: true})}, false, v1alpha1.FaultUnresponsive},
		"one failed start":                          {symptoms{status: with(&agentv1.DatabaseHealth{FailedStarts: 1})}, false, ""},
		"two failed starts":                         {symptoms{status: with(&agentv1.DatabaseHealth{FailedStarts: 2})}, false, v1alpha1.FaultCannotStart},
		"a recovery after failed starts": {symptoms{status: &agentv1.GuardStatus{Formed: true, Progress: &agentv1.WorkProgress{DoneBytes: 1},
			Health: &agentv1.DatabaseHealth{FailedStarts: 2}}}, false, ""},
		"a quick restart":                         {symptoms{status: with(&agentv1.DatabaseHealth{StartingMillis: 4000}), established: true}, true, ""},
		"a long crash recovery":                   {symptoms{status: with(&agentv1.DatabaseHealth{StartingMillis: 6000}), established: true}, true, v1alpha1.FaultRecovering},
		"an empty volume before the first start":  {symptoms{status: &agentv1.GuardStatus{}}, false, ""},
		"a primary's volume that was lost":        {symptoms{status: &agentv1.GuardStatus{}, established: true}, false, v1alpha1.FaultCannotStart},
		"a large volume that is 99.9 % full":      {symptoms{status: &agentv1.GuardStatus{VolumeBytes: 1 << 40, FreeBytes: 1 << 30}}, true, ""},
		"a full volume":                           {symptoms{status: &agentv1.GuardStatus{VolumeBytes: 1 << 40, FreeBytes: 1 << 20}}, true, v1alpha1.FaultDiskFull},
		"a failing volume":                        {symptoms{status: with(&agentv1.DatabaseHealth{StorageError: "EIO"})}, true, v1alpha1.FaultStorageError},
		"a volume that hangs":                     {symptoms{status: with(&agentv1.DatabaseHealth{StorageStalled: true})}, true, v1alpha1.FaultStorageTimeout},
		"commits that hang, as the driver sees":   {symptoms{status: idle, commitsHang: true}, true, v1alpha1.FaultCommitsHang},
		"commits that hang, as the guard sees":    {symptoms{status: with(&agentv1.DatabaseHealth{CommitsHang: true})}, true, v1alpha1.FaultCommitsHang},
		"a frozen guard whose database answers":   {symptoms{status: idle, silent: true}, true, ""},
		"a dead node":                             {symptoms{status: idle, silent: true}, false, v1alpha1.FaultUnreachable},
		"a dead node whose session has timed out": {symptoms{previous: v1alpha1.FaultUnreachable}, false, v1alpha1.FaultUnreachable},
		"a deleted pod":                           {symptoms{}, false, v1alpha1.FaultPodMissing},
		"a guard that cannot reach this agent":    {symptoms{}, true, ""},
	} {
		if got, _ := diagnose(tc.symptoms, func() bool { return tc.answers }); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestAFaultLastsUntilABreak(t *testing.T) {
	var h faultHistory
	start := time.Now()
	for _, step := range []struct {
		what     string
		reason   v1alpha1.FaultReason
		epoch    int64
		at, want time.Duration
	}{
		{"no fault", "", 1, 0, 0},
		{"the onset counts", v1alpha1.FaultPodMissing, 1, 2, 1},
		{"another reason continues it", v1alpha1.FaultCannotStart, 1, 4, 3},
		{"the agent has stood still", v1alpha1.FaultCannotStart, 1, 60, 0},
		{"it goes on", v1alpha1.FaultCannotStart, 1, 62, 2},
		{"a new epoch", v1alpha1.FaultCannotStart, 2, 63, 0},
	} {
		now := start.Add(step.at * time.Second)
		if got := h.record(step.reason, step.epoch, now.Add(-time.Second), now, 3*time.Second); got != step.want*time.Second {
			t.Errorf("%s: %v, want %d s", step.what, got, step.want)
		}
	}
}

func TestAnAcceptedConnectionIsNoAnswer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if answersConnection(t.Context(), listener.Addr().String(), 100*time.Millisecond) {
		t.Error("a socket that nobody reads has answered")
	}
}
