package filters

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/client-go/kubernetes/scheme"
)

func TestWritersWaitOrAreToldWhenToComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inside atomic.Int64
		gate := NewWriteGate(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			inside.Add(1)
			<-t.Context().Done()
		}), &genericapiserver.Config{MaxRequestBodyBytes: 3 << 20, Serializer: scheme.Codecs})
		var refusal atomic.Pointer[httptest.ResponseRecorder]
		for _, test := range []struct {
			name, writer, namespace string
			size                    int
			want                    int64
		}{
			{"a team has half of the seats", "a", "a", 100, laneSeats},
			{"a large object takes many", "b", "b", 1 << 20, 1},
			{"the next team waits", "c", "c", 100, 0},
			{"an order does not", "c", "", 100, 50},
			{"nor does the hub", user.APIServerUser, "a", 100, 50},
		} {
			ctx := request.WithRequestInfo(request.WithUser(t.Context(), &user.DefaultInfo{Name: test.writer}), &request.RequestInfo{Namespace: test.namespace})
			for range 50 {
				go func() {
					answer := httptest.NewRecorder()
					gate.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(make([]byte, test.size))))
					refusal.Store(answer)
				}()
			}
			synctest.Wait()
			if got := inside.Swap(0); got != test.want || refusal.Load() != nil {
				t.Errorf("%s: %d writes are under way, want %d; refused: %v", test.name, got, test.want, refusal.Load())
			}
		}
		<-time.After(2 * writePatience)
		if r := refusal.Load(); r == nil || r.Code != http.StatusTooManyRequests || r.Header().Get("Retry-After") == "" {
			t.Errorf("a write that has waited gets %v", r)
		}
	})
}
