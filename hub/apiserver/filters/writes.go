package filters

import (
	"bytes"
	"context"
	"hash/crc32"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apiserver/pkg/endpoints/handlers/responsewriters"
	"k8s.io/apiserver/pkg/endpoints/request"
	genericapiserver "k8s.io/apiserver/pkg/server"
)

// Leases are renewed through the log that every write goes through, and upstream's flow control
// counts requests, not bytes, and lets administrators pass. So each member lets few writes in at a
// time: what can stand before a renewal is bounded, whoever writes.
const (
	// writeSeats is how many there are. A write takes one, and one more for each seatBytes.
	writeSeats = 32
	seatBytes  = 64 << 10
	// A namespace has half of the seats at most. Namespaces share writeLanes such limits.
	laneSeats  = writeSeats / 2
	writeLanes = 251
	// writePatience is how long a write waits for its seats.
	writePatience = 5 * time.Second
)

type bodyKey struct{}

// Body is that of a request, for admission.
type Body struct {
	ContentType string
	Data        []byte
}

// BodyOf is false for a request that has not passed the gate.
func BodyOf(ctx context.Context) (*Body, bool) {
	body, known := ctx.Value(bodyKey{}).(*Body)
	return body, known
}

// writeGate is the innermost filter of the hub's own API.
type writeGate struct {
	next   http.Handler
	config *genericapiserver.Config
	seats  *semaphore.Weighted
	lanes  [writeLanes]*semaphore.Weighted
}

// NewWriteGate lets few writes through to next at a time.
func NewWriteGate(next http.Handler, config *genericapiserver.Config) http.Handler {
	g := &writeGate{next: next, config: config, seats: semaphore.NewWeighted(writeSeats)}
	for i := range g.lanes {
		g.lanes[i] = semaphore.NewWeighted(laneSeats)
	}
	return g
}

// gated is true for people's writes in namespaces, and of namespaces. Orders, approvals, holds and
// certificates are in none, and never wait.
func gated(r *http.Request) (namespace string, yes bool) {
	info, resolved := request.RequestInfoFrom(r.Context())
	who, known := request.UserFrom(r.Context())
	if r.Method == http.MethodGet || !resolved || !known || IsHub(who) {
		return "", false
	}
	return info.Namespace, info.Namespace != "" || info.Resource == "namespaces"
}

func (g *writeGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	namespace, waits := gated(r)
	if !waits {
		g.next.ServeHTTP(w, r)
		return
	}
	// Read first: a slow client holds no seat. The handler refuses what is too long.
	data, err := io.ReadAll(io.LimitReader(r.Body, g.config.MaxRequestBodyBytes+1))
	if err != nil {
		g.refuse(w, r, apierrors.NewBadRequest("cannot read the request: "+err.Error()))
		return
	}
	waiting, cancel := context.WithTimeout(r.Context(), writePatience)
	defer cancel()
	n := min(laneSeats, 1+int64(len(data))/seatBytes)
	for _, seats := range []*semaphore.Weighted{g.lanes[crc32.ChecksumIEEE([]byte(namespace))%writeLanes], g.seats} {
		if seats.Acquire(waiting, n) != nil {
			g.refuse(w, r, apierrors.NewTooManyRequests("the change was not applied, because the hub is not accepting writes right now. Retry the request",
				2))
			return
		}
		defer seats.Release(n)
	}
	r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, &Body{r.Header.Get("Content-Type"), data}))
	r.Body = io.NopCloser(bytes.NewReader(data))
	g.next.ServeHTTP(w, r)
}

func (g *writeGate) refuse(w http.ResponseWriter, r *http.Request, err error) {
	responsewriters.ErrorNegotiated(err, g.config.Serializer, corev1.SchemeGroupVersion, w, r)
}
