package identity

import (
	"crypto/tls"
	"fmt"
	"slices"
)

// Plan was renamed.
//
// Deprecated: use CASet.
type Plan = CASet

// Plan was renamed.
//
// Deprecated: use CASet.
func (i *Identity) Plan() Plan { return i.CASet() }

// RequirePeer returns the peer of a verified connection, or an error unless it is of one of the kinds.
//
// Deprecated: use PeerTLS, which checks the kind during the handshake.
func RequirePeer(state tls.ConnectionState, kinds ...Kind) (Peer, error) {
	if len(state.PeerCertificates) == 0 {
		return Peer{}, fmt.Errorf("the connection was refused, because the peer presented no certificate. A certificate with one of the roles %q is required",
			kinds)
	}
	peer, err := ParsePeer(state.PeerCertificates[0])
	if err == nil && !slices.Contains(kinds, peer.Kind) {
		return Peer{}, fmt.Errorf("the peer's certificate is for %q, but this connection accepts only the roles %q",
			peer.CommonName(), kinds)
	}
	return peer, err
}
