package imagecheck

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/util/cache"
)

const (
	maxCachedManifests = 2048
	// maxCachedBytes covers ordinary manifests and indexes, and bounds the cache's memory.
	maxCachedBytes = 32 << 10
	manifestTTL    = 24 * time.Hour
	// Docker Hub's window is six hours long.
	defaultRetryAfter, maxRetryAfter = time.Minute, 6 * time.Hour
)

// quota spares the pull quota that the agent shares with the nodes. Docker Hub counts each GET of a manifest, but no HEAD.
type quota struct {
	// manifests holds bodies by digest. The agent uses one only after a HEAD has shown that the caller may read it.
	manifests *cache.LRUExpireCache
	// throttled holds the last throttledError by registry and namespace, because limits usually apply to an account.
	throttled *cache.Expiring
}

func newQuota() *quota {
	return &quota{manifests: cache.NewLRUExpireCache(maxCachedManifests), throttled: cache.NewExpiring()}
}

// throttledError is a response with the status 429.
type throttledError struct{ until time.Time }

func (e throttledError) Error() string {
	return fmt.Sprintf("its rate limit is reached, so the agent waits until %s. Give the pods a pull secret with a higher limit, or use a mirror",
		e.until.UTC().Format(time.RFC3339))
}

// throttledBy reads Retry-After, which is a number of seconds or a date.
func throttledBy(header http.Header, now time.Time) throttledError {
	wait, value := defaultRetryAfter, header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		wait = date.Sub(now)
	}
	return throttledError{now.Add(min(wait, maxRetryAfter))}
}
