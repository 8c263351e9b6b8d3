package cellload

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeAccount books each ID once, and loses the response to every third request.
type fakeAccount struct {
	mu       sync.Mutex
	booked   map[string]bool
	requests int
}

func (a *fakeAccount) send(_ context.Context, t Transfer) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.booked[t.ID] = true
	if a.requests++; a.requests%3 == 0 {
		return "", errors.New("the response was lost")
	}
	return "", nil
}

func (a *fakeAccount) balance() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return -int64(len(a.booked))
}

func TestFreshnessFindsOnlyStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account := &fakeAccount{booked: map[string]bool{}}
		f := StartFreshness(t.Context(), FreshnessConfig{Send: account.send, Slots: []int32{7}, Interval: time.Second, Readers: map[string]Reader{
			"primary": func(context.Context, int64) (int64, string, error) { return account.balance(), "new", nil },
			"slow": func(context.Context, int64) (int64, string, error) {
				balance := account.balance()
				<-time.After(3 * time.Second) // Transfers that are acknowledged meanwhile may be missing.
				return balance, "new", nil
			},
			"fenced":   func(context.Context, int64) (int64, string, error) { return 0, "", errors.New("connection refused") },
			"unfenced": func(context.Context, int64) (int64, string, error) { return max(account.balance(), -10), "old", nil },
		}})
		<-time.After(time.Minute)
		f.Stop()
		result := f.Result()
		if result.Reads["primary"] < 50 || result.Reads["slow"] < 15 || result.Reads["fenced"] != 0 || len(result.Stale) < 30 {
			t.Errorf("the reads are %v, and %d of them are stale", result.Reads, len(result.Stale))
		}
		for _, stale := range result.Stale {
			if stale.Reader != "unfenced" || stale.Node != "old" || stale.Seen != 10 || stale.Account != Accounts+7 {
				t.Errorf("a fresh read was reported: %+v", stale)
			}
		}
	})
}
