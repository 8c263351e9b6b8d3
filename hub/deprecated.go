package hub

import "tripod.dev/tripod/failover/traffic/dns"

// DNSConfig has moved.
//
// Deprecated: use dns.Settings.
type DNSConfig = dns.Settings
