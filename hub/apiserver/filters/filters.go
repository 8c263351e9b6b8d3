// Package filters has what a request passes beside upstream's filters: further rules of
// authentication, caches of its answers and of RBAC's, and the gate for writes.
package filters

import (
	"net/http"

	genericapiserver "k8s.io/apiserver/pkg/server"
)

// Around completes upstream's chain, which ends in served. The requests for which passes holds take
// a shorter chain to served; passes is optional.
func Around(chain, served http.Handler, passes func(*http.Request) bool, c *genericapiserver.Config) http.Handler {
	handler := rememberHow(keepImpersonator(chain), c)
	if passes != nil {
		handler = either(passes, passageChain(served, c), handler)
	}
	return roomy(handler)
}

// either has the requests for which it holds served by yes, all others by no.
func either(holds func(*http.Request) bool, yes, no http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if holds(r) {
			yes.ServeHTTP(w, r)
			return
		}
		no.ServeHTTP(w, r)
	})
}
