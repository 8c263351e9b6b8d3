package etcdapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"tripod.dev/tripod/hub/store"
)

// probeTimeout bounds a probe's read through the leader.
const probeTimeout = 3 * time.Second

// probes serves the paths that etcd has on its client port beside gRPC, to the same callers.
func (a *Server) probes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", a.health)
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		// As in etcd, a full database is ready: it is read, and cleaned up.
		if reason := a.unwell(r.Context(), []string{pb.AlarmType_NOSPACE.String()}, false); reason != "" {
			http.Error(w, reason, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("GET /version", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, map[string]string{"etcdserver": store.EtcdVersion, "etcdcluster": storageVersion, "storage": storageVersion})
	})
	if a.cfg.Metrics != nil {
		mux.Handle("GET /metrics", a.cfg.Metrics)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := authorizeCertificate(r.TLS.PeerCertificates, r.URL.Path); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func (a *Server) health(w http.ResponseWriter, r *http.Request) {
	query, code := r.URL.Query(), http.StatusOK
	reason := a.unwell(r.Context(), query["exclude"], query.Get("serializable") == "true")
	if reason != "" {
		code = http.StatusServiceUnavailable
	}
	answer(w, code, map[string]string{"health": fmt.Sprint(reason == ""), "reason": reason})
}

// unwell is etcd's reason for a member that is not healthy, or empty. A local check asks no leader.
func (a *Server) unwell(ctx context.Context, excludedAlarms []string, local bool) string {
	for _, raised := range (&maintenanceServer{store: a.store}).alarms(pb.AlarmType_NONE) {
		if !slices.Contains(excludedAlarms, raised.Alarm.String()) {
			return "ALARM " + raised.Alarm.String()
		}
	}
	if local {
		return ""
	}
	if a.store.Membership().LeaderID() == 0 {
		return "RAFT NO LEADER"
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := a.store.Linearize(ctx); err != nil {
		return "RANGE ERROR:" + err.Error()
	}
	return ""
}

func answer(w http.ResponseWriter, code int, body map[string]string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the caller has gone
}
