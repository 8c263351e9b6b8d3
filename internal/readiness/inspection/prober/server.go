package prober

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// Server executes the requests that the hub has signed for this pod.
type Server struct {
	HubKey ed25519.PublicKey
	PodUID types.UID
	// Resolver is nil for the pod's own DNS configuration.
	Resolver *net.Resolver
	// Timeout limits each probe, including its DNS lookups and redirects.
	Timeout time.Duration
	// Passwords is the path of PasswordDirectory.
	Passwords string
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := Response{ReceivedAt: time.Now()}
	request, err := verifyRequest(r.Header.Get(Header), s.HubKey)
	if err != nil || request.PodUID != s.PodUID {
		http.Error(w, "the hub did not sign this request for this pod", http.StatusForbidden)
		return
	}
	response.Results = concurrently(request.Targets, func(target Target) matrix.Result { return s.run(r.Context(), request, target) })
	response.SentAt = time.Now()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) // The hub reports a lost response.
}

func (s *Server) run(ctx context.Context, request Request, target Target) matrix.Result {
	if len(target.Addresses) == 0 {
		return matrix.Unknown("", matrix.ReasonNotInspected, "the destination has not reported an address. See `tripodctl clusters`")
	}
	return slices.MinFunc(concurrently(target.Addresses, func(address string) matrix.Result {
		p := &probe{Target: target, rules: request.Allow, resolver: s.Resolver, timeout: s.Timeout, passwords: s.Passwords}
		return evaluate(target, address, p.run(ctx, address), request.Thresholds, time.Now())
	}), matrix.BySeverity)
}

func concurrently[In, Out any](inputs []In, do func(In) Out) []Out {
	outputs := make([]Out, len(inputs))
	var running sync.WaitGroup
	for i, input := range inputs {
		running.Go(func() { outputs[i] = do(input) })
	}
	running.Wait()
	return outputs
}
