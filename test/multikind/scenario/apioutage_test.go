package scenario

import (
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

// promotesWithoutAPIServer stops the standby's API server, and powers the primary's center off after a delay. A stopped API
// server accepts connections and never responds, so the agent notices the outage as late as it can.
func promotesWithoutAPIServer(t *testing.T, delay time.Duration) {
	f, ctx := fleet(t), t.Context()
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	noError(t, f.AwaitNoLossBeside(ctx, primary))
	noError(t, b.AwaitTransfers(ctx, 100, time.Minute))
	f.inject(t, fault.Fault{Kind: fault.Stop, Process: "apiserver", Center: standby})
	noError(t, f.outlive(ctx, delay))
	effect, err := f.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: primary})
	noError(t, err)
	noError(t, f.awaitPromotion(ctx, roles{primary: primary, standby: standby}, 30*time.Second))
	noError(t, b.awaitAfter(ctx, effect.Monotonic, time.Minute))
	f.inject(t, fault.Fault{Kind: fault.Cont, Process: "apiserver", Center: standby})
	noError(t, f.Repair(ctx))
	b.rejoins(t, primary, standby)
}

func TestS175TheStandbysAPIServerFailsFirst(t *testing.T) { promotesWithoutAPIServer(t, disturbance) }

func TestS175TheStandbysAPIServerFailsWithThePrimary(t *testing.T) { promotesWithoutAPIServer(t, 0) }
