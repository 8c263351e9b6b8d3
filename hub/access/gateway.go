package access

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/streaming/pkg/httpstream"

	"tripod.dev/tripod/internal/release/releaseorder"
)

// CheckForwarded returns an API error if a request through the gateway could run unapproved code in a namespace that
// requires approvals. info describes the request as the cluster will read it. hasTerminalPolicy reports whether a
// TerminalPolicy decides about commands in the cluster's pods.
func (r *Rules) CheckForwarded(req *http.Request, cluster string, info *request.RequestInfo, hasTerminalPolicy func() bool) error {
	if info.Namespace == "" || !mayRunCode(req, info) {
		return nil
	}
	ctx := req.Context()
	caller, _ := request.UserFrom(ctx) // The gateway forwards no request without a user.
	c := r.newCheck(caller)
	// The cache cannot sync without a quorum, and an emergency request must not depend on one.
	if !c.may(ctx, toBreakGlass(info.Namespace)) {
		if err := r.cfg.Catalog.WaitSynced(ctx); err != nil {
			return apierrors.NewServiceUnavailable(err.Error())
		}
	}
	if releaseorder.RequiredApprovals(r.cfg.Catalog.Namespace(info.Namespace)) == 0 || entersPod(info) && hasTerminalPolicy() {
		return nil
	}
	resource := path.Join(info.Resource, info.Subresource)
	c.requireBreakGlass(ctx, info.Namespace, fmt.Sprintf("sending the request %q directly to cluster %s", info.Verb+" "+path.Join(resource, info.Name), cluster))
	if verdict := c.summary(); verdict != "" {
		r.refusals.WithLabelValues("clusters/proxy", "true").Inc()
		return apierrors.NewForbidden(schema.GroupResource{Group: info.APIGroup, Resource: resource}, info.Name, errors.New(verdict))
	}
	c.recordBypasses(ctx, false)
	return nil
}

func entersPod(info *request.RequestInfo) bool {
	return info.APIGroup == "" && info.Resource == "pods" && slices.Contains([]string{"exec", "attach", "ephemeralcontainers"}, info.Subresource)
}

// mayRunCode is false for the requests that are known to be harmless: reads, deletions, evictions, scaling, access
// reviews, and network connections to the application.
func mayRunCode(req *http.Request, info *request.RequestInfo) bool {
	core := info.APIGroup == ""
	switch {
	case core && slices.Contains([]string{"portforward", "proxy", "eviction", "log"}, info.Subresource):
		return false
	case info.Subresource == "scale", info.APIGroup == "authorization.k8s.io", info.Verb == "watch" && req.Method == http.MethodGet && info.Subresource == "":
		return false
	case httpstream.IsUpgradeRequest(req), core && (info.Subresource == "exec" || info.Subresource == "attach"):
		return true
	}
	return !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodDelete}, req.Method)
}
