// Package endpoint reaches a hub through whichever member answers.
package endpoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// Ports of every hub member.
const (
	APIPort = "6443" // Kubernetes API and gateway
	RPCPort = "6444" // gRPC and agents
)

// ServerName is in every member's certificate, so that a connection may go to
// any member whatever address a kubeconfig names.
const ServerName = "kubernetes.default.svc"

// Timeout bounds the attempt at one member: a center without power answers
// nothing.
const Timeout = 700 * time.Millisecond

// Parse reads HOST[:PORT],HOST[:PORT] and completes each with port.
func Parse(list, port string) []string {
	var members []string
	for m := range strings.SplitSeq(list, ",") {
		m = strings.TrimPrefix(strings.TrimSpace(m), "https://")
		if m == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(m); err != nil {
			m = net.JoinHostPort(strings.Trim(m, "[]"), port)
		}
		members = append(members, m)
	}
	return members
}

// Dialer returns a dial function that tries the members (HOST:PORT) in order,
// whatever address it is asked for.
func Dialer(members []string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return Proxy{}.Dialer(members)
}

// Dialer is the package's Dialer through the proxy.
func (p Proxy) Dialer(members []string) func(ctx context.Context, network, address string) (net.Conn, error) {
	limit := Timeout
	if p.url != nil {
		limit *= 3 // to the proxy, the request, and from the proxy to the member
	}
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		var failed []error
		for _, m := range members {
			conn, err := p.Dial(ctx, m, limit)
			if err == nil {
				return conn, nil
			}
			failed = append(failed, err)
		}
		return nil, fmt.Errorf("no hub member answers: %w", errors.Join(failed...))
	}
}

// MemberLogPath serves the end of a member's own log as a JSON string. RBAC authorizes it as a non-resource URL.
const MemberLogPath = "/support/log"
