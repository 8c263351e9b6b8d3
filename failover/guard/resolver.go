package guard

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"
)

// resolver finds the agent's replicas. Only one goroutine uses it.
type resolver struct {
	*net.Resolver
	// rooted holds the fully qualified form of each host. A pod's search path would otherwise triple the DNS queries of each tick.
	rooted map[string]string
}

// resolve returns the addresses of every replica, or none if the name does not resolve now.
func (r resolver) resolve(ctx context.Context, target string, timeout time.Duration) (addresses []string) {
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return nil
	}
	if net.ParseIP(host) != nil {
		return []string{target}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ips, err := r.LookupHost(ctx, cmp.Or(r.rooted[host], host))
	if err != nil {
		delete(r.rooted, host)
		return nil
	}
	if r.rooted[host] == "" {
		r.rooted[host] = host
		// The target of an alias may change, so only a name that the search path has completed is kept.
		if name, err := r.LookupCNAME(ctx, host); err == nil && strings.HasPrefix(name, host+".") {
			r.rooted[host] = name
		}
	}
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip, port))
	}
	return addresses
}
