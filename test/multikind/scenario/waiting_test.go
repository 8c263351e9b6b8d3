package scenario

import (
	"context"
	"fmt"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

// S28: commits wait for a standby that is out of reach, and their clients do not wait:
// they cancel, hang up, ask again, and read what others did. Then the primary's center
// loses power. What anybody was told survives.
func TestS28ClientsCancelBeforeTheCenterIsLost(t *testing.T) {
	loseWaiting(t, func(*Fleet, string) {})
}

// S29: as S28, and the primary restarts before its center is lost. PostgreSQL's own
// recovery would show the commits that waited.
func TestS29ThePrimaryRestartsWhileCommitsWait(t *testing.T) {
	loseWaiting(t, func(f *Fleet, primary string) {
		f.inject(t, fault.Fault{Kind: fault.Kill, Process: "postgres", Center: primary})
		if err := f.outlive(t.Context(), 2*leaseTTL); err != nil {
			t.Fatal(err)
		}
	})
}

// loseWaiting loses the primary's center after its commits have waited in vain.
func loseWaiting(t *testing.T, meanwhile func(f *Fleet, primary string)) {
	f := fleet(t)
	f.allowOneReplica(t)
	f.withoutStandIn(t)
	primary, standby, _ := f.pair(t)
	if err := f.LeadFrom(t.Context(), remoteCenter); err != nil {
		t.Fatal(err)
	}
	b := business(t, f)
	if err := b.AwaitTransfers(t.Context(), 100, time.Minute); err != nil {
		t.Fatal(err)
	}
	f.cut(t, [2]string{primary, standby})
	if err := b.awaitUnsure(t.Context(), 5, time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := f.outlive(t.Context(), leaseTTL); err != nil {
		t.Fatal(err)
	}
	meanwhile(f, primary)
	result := Result{Lost: primary}
	effect, err := f.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: primary})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.awaitAfter(t.Context(), effect.Monotonic, time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := b.fleet.describeRun(t.Context(), &result); err != nil {
		t.Fatal(err)
	}
	if result.Promoted != standby || !result.EvidenceVerified {
		t.Errorf("%s was promoted, want %s; %+v", result.Promoted, standby, result)
	}
	if err := b.Restore(t.Context(), result); err != nil {
		t.Fatal(err)
	}
	audit(t, b)
}

// awaitUnsure waits until the clients do not know what became of n more transfers.
func (b *Business) awaitUnsure(ctx context.Context, n int64, limit time.Duration) error {
	unknown := &b.ledger.Counters().Unknown
	want := unknown.Load() + n
	return b.fleet.await(ctx, limit, fmt.Sprintf("clients do not know what became of %d transfers", n), func(context.Context) (string, error) {
		if got := unknown.Load(); got < want {
			return fmt.Sprintf("%d to go", want-got), nil
		}
		return "", nil
	})
}
