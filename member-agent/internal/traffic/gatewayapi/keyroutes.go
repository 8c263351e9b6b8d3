package gatewayapi

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/gatewaypods"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/keymatch"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// applyKeyRoute returns nil once every gateway pod sends the cell's requests for the shared host to the backends of the
// entry route's default rule. The route names the cell in a request header, so the receiving gateway needs no slot map.
func (u *update) applyKeyRoute(ctx context.Context, defaultRule fields) error {
	keys := u.Service.Status.Keys
	if keys == nil {
		return u.deleteRoute(ctx, keysRole)
	}
	listeners, err := u.gateway.clientListeners(httproute.OnSharedHost(u.Service))
	if err != nil {
		return err
	}
	r, match := u.newRoute(keysRole, listeners...), keymatch.Compile(keys)
	setCell := fields{"type": "RequestHeaderModifier", "requestHeaderModifier": fields{"set": []any{cellHeader(keys)}}}
	r.rules = []fields{{
		"matches": keyMatches(keys, match), "backendRefs": defaultRule["backendRefs"],
		"filters": append(setResponseHeader(epochHeader, fmt.Sprint(u.Service.Status.Epoch)), setCell),
	}}
	u.addToken(r, fmt.Sprintf("k%d-", keys.Version))
	if err := u.applyRoute(ctx, r); err != nil {
		return err
	}
	u.Status.Targets = append(u.Status.Targets, keymatch.Target(keys, u.Status.Targets[0]))
	u.Status.Message = cmp.Or(u.Status.Message, match.Warning)
	return u.proveEntry(ctx, r, listeners)
}

// applyPeerKeyRoute returns nil once every gateway pod passes the requests that other gateways have assigned to the cell
// to its local backend. This route changes neither in a failover nor when slots move.
func (u *update) applyPeerKeyRoute(ctx context.Context, l listener, refs []fields, pods []gatewaypods.Pod) error {
	keys := u.Service.Status.Keys
	if keys == nil {
		return u.deleteRoute(ctx, peerKeysRole)
	}
	r := u.newRoute(peerKeysRole, l)
	r.rules = []fields{{"matches": []any{fields{"headers": []any{cellHeader(keys)}}}, "backendRefs": refs}}
	u.addToken(r, "")
	if err := u.applyRoute(ctx, r); err != nil {
		return err
	}
	return u.provePeer(r, pods)
}

// deleteRoute does not wait for a successful pass, because an abandoned route would not follow a failover.
func (u *update) deleteRoute(ctx context.Context, role string) error {
	u.driver.prover.Forget(u.Key + "/" + role)
	return deleteIfCreated(ctx, u.Pass, u.gateway.routeKind(u.Service, role), reconcile.ObjectName(u.Service.Name, role))
}

// keyMatches lets the header Tripod-Cell outrank the key patterns in the routes of other cells. Gateways rank the matches
// of different routes by the length of the path, and then by the number of headers. The second match therefore has one
// more header than any pattern. Traefik also counts the length of a path expression, so that expression is padded.
func keyMatches(keys *v1alpha1.KeyRoute, match keymatch.Match) []fields {
	const padding = "(?:)"
	anyKey := ".*"
	if match.Header == "" {
		anyKey = "^" + regexp.QuoteMeta(keys.PathPrefix) + anyKey
		anyKey += strings.Repeat(padding, (keymatch.MaxPathLength-len(anyKey))/len(padding)+1)
	}
	matches := []fields{{"headers": []any{cellHeader(keys)}}, patternMatch(match.Header, anyKey, cellHeader(keys))}
	for _, pattern := range match.Patterns {
		matches = append(matches, patternMatch(match.Header, pattern))
	}
	return matches
}

// patternMatch applies an expression to a header, or to the path if header is empty.
func patternMatch(header, pattern string, otherHeaders ...fields) fields {
	expression := fields{"type": "RegularExpression", "value": pattern}
	if header == "" {
		return fields{"path": expression, "headers": append([]fields{}, otherHeaders...)}
	}
	expression["name"] = header
	return fields{"headers": slices.Concat(otherHeaders, []fields{expression})}
}

func cellHeader(keys *v1alpha1.KeyRoute) fields {
	return fields{"name": cells.HeaderCell, "value": keys.Cell}
}
