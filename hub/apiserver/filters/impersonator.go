package filters

import (
	"context"
	"net/http"
	"sync/atomic"

	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/apiserver/pkg/authentication/user"
)

// Upstream replaces the user of a request with the impersonated one, and keeps the first name
// only in the audit event, if the policy wants one. So the hub keeps that name itself.
type impersonatorKey struct{}

// keepImpersonator makes room for the name in a request that speaks for somebody else.
func keepImpersonator(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(authenticationv1.ImpersonateUserHeader) != "" {
			r = r.WithContext(context.WithValue(r.Context(), impersonatorKey{}, &atomic.Pointer[string]{}))
		}
		next.ServeHTTP(w, r)
	})
}

// noteImpersonator is told who has shown a request's credentials.
func noteImpersonator(ctx context.Context, authenticated user.Info) {
	if name, ok := ctx.Value(impersonatorKey{}).(*atomic.Pointer[string]); ok {
		name.CompareAndSwap(nil, new(authenticated.GetName()))
	}
}

// Impersonator is empty for a request in its sender's own name.
func Impersonator(ctx context.Context) string {
	if name, ok := ctx.Value(impersonatorKey{}).(*atomic.Pointer[string]); ok && name.Load() != nil {
		return *name.Load()
	}
	return ""
}
