package scenario

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/browser"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// S86: the ledger's clients write from the start of the maintenance to its end.
func TestS86ACenterIsSwitchedOffForMaintenance(t *testing.T) {
	f := fleet(t)
	center, standby, before := f.pair(t)
	noError(t, f.LeadFrom(t.Context(), center))
	b := business(t, f)
	// measure runs a part of the maintenance, and returns the longest pause of writes in it.
	measure := func(part string, do func()) time.Duration {
		noError(t, b.AwaitTransfers(t.Context(), 100, time.Minute))
		began := traffic.Monotonic()
		do()
		noError(t, b.AwaitTransfers(t.Context(), 100, time.Minute))
		pauses, err := b.pauses(began)
		noError(t, err)
		t.Logf("%s: the longest pauses of writes were %v", part, pauses[:3])
		return pauses[0]
	}

	var run string
	start := measure("start", func() {
		said := must(t)(f.Tripodctl(t.Context(), "maintenance", "start", center, "--timeout", "3m"))
		t.Log(said)
		says(t, said, center+" may be switched off")
		run = strings.Fields(said)[1]
	})
	f.checkDrained(t, center, standby)
	off := measure("power off", func() {
		f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: center})
		f.awaitOutput(t, "False", true, "clusters") // its lease has expired
		says(t, must(t)(f.Tripodctl(t.Context(), "maintenance", "status", center)), "may be switched off")
	})
	on := measure("power on", func() { noError(t, f.Repair(t.Context())) })
	end := measure("end", func() {
		said := must(t)(f.Tripodctl(t.Context(), "maintenance", "end", center, "--timeout", "4m"))
		t.Log(said)
		says(t, said, center+" is back in service")
	})

	// The pause is recorded and not bounded: on a busy machine, most of it is the clients' reconnecting.
	b.longest = max(start, off, on, end)
	if primary, _, after := f.pair(t); primary != center || after.Status.Epoch != before.Status.Epoch+2 {
		t.Errorf("the primary is in %s at epoch %d: want it in %s after two switchovers from epoch %d", primary, after.Status.Epoch, center, before.Status.Epoch)
	}
	noError(t, f.AwaitApplication(t.Context(), time.Minute))
	says(t, must(t)(f.Tripodctl(t.Context(), "report", run)), "verified")
	says(t, must(t)(f.atHub(t, "-n", "default", "get", "events", "--field-selector", "involvedObject.name="+run)), "MaintenanceDrained", "MaintenanceCompleted")
	audit(t, b)
}

// checkDrained fails the test if anything still depends on a center.
func (f *Fleet) checkDrained(t *testing.T, center, standby string) {
	t.Helper()
	d, err := f.Dataset(t.Context())
	noError(t, err)
	if d.Status.Primary != standby || slices.Contains(slices.Concat(d.Status.SyncSet, d.Status.SyncTarget), center) ||
		!slices.Contains(d.Status.SyncSet, remoteCenter) {
		t.Errorf("the primary is in %s, with the sync set %v and the target %v", d.Status.Primary, d.Status.SyncSet, d.Status.SyncTarget)
	}
	if leader := must(t)(f.Leader(t.Context())); leader == center {
		t.Errorf("%s still leads the hub", center)
	}
	if n := must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+center, "-n", "pay", "get", "deployment",
		"ledger-api", "-o", "jsonpath={.spec.replicas}")); n != "0" {
		t.Errorf("%s has %s replicas of the API", center, n)
	}
	says(t, must(t)(f.Tripodctl(t.Context(), "maintenance", "start", center)), "may be switched off")
	if _, err := f.Tripodctl(t.Context(), "maintenance", "start", standby); err == nil || !strings.Contains(err.Error(), "maintenance end "+center) {
		t.Errorf("a second maintenance: %v", err)
	}
}

// S86: hub/console/web/test/maintenance.test.ts is what the operator does.
func TestS86TheConsoleStartsAndEndsAMaintenance(t *testing.T) {
	f := fleet(t)
	center, _, _ := f.pair(t)
	browser.Play(t, "../../..", "maintenance", map[string]string{"local": f.offeredConsole(t), "center": center, "pictures": *pictures}, nil)
	noError(t, f.await(t.Context(), time.Minute, "the primary is back", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil || d.Status.Primary == center && d.Status.Phase == v1alpha1.DatasetSteady {
			return "", err
		}
		return "it is in " + d.Status.Primary, nil
	}))
}
