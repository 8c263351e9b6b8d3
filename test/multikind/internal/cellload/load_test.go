package cellload

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// duringOutage runs a load whose requests fail at first, and returns its transfers and the number of failed attempts.
func duringOutage(t *testing.T, perSecond int, outage, afterwards time.Duration) (transfers Transfers, failures int) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Int64
		end := time.Now().Add(outage)
		load := Start(t.Context(), Config{PerSecond: perSecond, Send: func(context.Context, Transfer) (string, error) {
			if time.Now().Before(end) {
				failed.Add(1)
				return "", errors.New("connection refused")
			}
			return "north-1", nil
		}})
		<-time.After(outage + afterwards)
		transfers, failures = load.Stop(), int(failed.Load())
	})
	return transfers, failures
}

func TestRetriesDoNotMultiplyTheLoadOfALongOutage(t *testing.T) {
	transfers, failures := duringOutage(t, 10, 4*time.Minute, 0)
	if failures <= len(transfers) || failures > len(transfers)*3/2 {
		t.Errorf("%d transfers made %d attempts, want some retries, and at most one for two transfers", len(transfers), failures)
	}
}

func TestEveryTransferIsAcknowledgedSoonAfterAnOutage(t *testing.T) {
	transfers, _ := duringOutage(t, 10, time.Minute, 2*retryInterval)
	unknown := transfers.Where(func(t Transfer) bool { return !t.Acknowledged })
	if len(transfers.Failed()) != 600 || len(unknown) > 0 {
		t.Errorf("%d transfers failed at first and %d were never acknowledged, want 600 and 0", len(transfers.Failed()), len(unknown))
	}
}
