package access

import (
	"encoding/json"
	"net/http"

	"k8s.io/apiserver/pkg/endpoints/request"

	"tripod.dev/tripod/hub/api/accessreview"
)

// Serve answers the routes of package accessreview, behind authentication and authorization,
// and returns false for any other request.
func (r *Rules) Serve(w http.ResponseWriter, asked *http.Request) bool {
	var answer any
	switch ctx := asked.Context(); {
	case asked.Method != http.MethodGet:
		return false
	case asked.URL.Path == accessreview.OwnPath:
		caller, _ := request.UserFrom(ctx)
		answer = accessreview.Own{Enforced: r.cfg.Server.Enforced(),
			Namespaces: r.namespacesWith(ctx, principal{caller, r.cfg.Server.RBAC()}, "list", "applications")}
	case asked.URL.Path == accessreview.Path:
		var err error
		if answer, err = r.Review(ctx); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return true
		}
	default:
		return false
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client is gone if this fails
	return true
}
