package gatewayapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/gatewaypods"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	healthPath = "/.well-known/tripod/health"
	// A listener that has passed its check is checked again rarely, because the gateway logs each refused handshake.
	listenerRecheckInterval = time.Minute
	listenerCheckTimeout    = 3 * time.Second
)

// peerTarget is a peer listener, and the credentials with which this cluster connects to it.
type peerTarget struct {
	address netip.AddrPort
	secret  certificates.Secret
	// pod is set for a pod of the local gateway.
	pod string
}

// listenerCheck is the zero value until the listener has responded.
type listenerCheck struct {
	secure, acceptsAnonymous bool
	handshakeError           string
}

// checkPeer connects as the gateway would. Any HTTP response shows that both sides accept each other's certificate.
func (d *Driver) checkPeer(ctx context.Context, target peerTarget) error {
	c, err := d.certificates.Valid(target.secret)
	if err != nil {
		return err
	}
	return requestHealth(ctx, target.address, &tls.Config{ServerName: peerServerName, RootCAs: c.Roots, Certificates: []tls.Certificate{c.Pair}})
}

// requestHealth sends a request because, in TLS 1.3, a client learns only after the handshake that the server has refused it.
func requestHealth(ctx context.Context, address netip.AddrPort, config *tls.Config) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+peerServerName+healthPath, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", proof.UserAgent)
	transport := &http.Transport{DisableKeepAlives: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) {
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address.String())
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	_, _ = io.CopyN(io.Discard, response.Body, 4096) // Closing with unread data would reset the connection.
	return response.Body.Close()
}

func (d *Driver) newListenerCheck(target peerTarget) func(context.Context) listenerCheck {
	var last listenerCheck
	var checkedAt time.Time
	return func(ctx context.Context) listenerCheck {
		if last.secure && time.Since(checkedAt) < listenerRecheckInterval {
			return last
		}
		ctx, cancel := context.WithTimeout(ctx, listenerCheckTimeout)
		defer cancel()
		switch err := d.checkPeer(ctx, target); {
		case err == nil:
			err = requestHealth(ctx, target.address, &tls.Config{ServerName: peerServerName, InsecureSkipVerify: true})
			if err == nil || isTLSError(err) {
				last, checkedAt = listenerCheck{secure: err != nil, acceptsAnonymous: err == nil}, time.Now()
			}
		case isTLSError(err) && last.handshakeError == "":
			last = listenerCheck{handshakeError: err.Error()}
		}
		return last
	}
}

// isTLSError distinguishes a rejected handshake from a network failure, which says nothing about the configuration.
func isTLSError(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	operation, ok := errors.AsType[*net.OpError](err)
	return untrusted || plaintext || ok && operation.Op == "remote error"
}

// checkMutualTLS requires every pod to accept the peer certificate, and to refuse a client that has none.
func (u *update) checkMutualTLS(pods []gatewaypods.Pod) (problem error) {
	var targets []peerTarget
	for _, pod := range pods {
		targets = append(targets, peerTarget{address: pod.Address, secret: u.peerSecret(), pod: pod.ID})
	}
	u.driver.mutualTLS.Subscribe(u.Key, targets, u.requeue())
	for _, target := range targets {
		switch check := u.driver.mutualTLS.Get(target); {
		case check.acceptsAnonymous:
			return reconcile.Failed("PeerListenerInsecure",
				"the cross-cluster listener \"peer\" of Gateway %s is insecure, because it accepts clients without a certificate at %s. "+
					"Require client certificates, as docs/gateway-api.md describes",
				u.gateway, target.address)
		case check.handshakeError != "":
			return reconcile.Failed("PeerListenerInvalid",
				"mutual TLS with the cross-cluster listener \"peer\" of Gateway %s fails at %s: %s. "+
					"Configure the listener with the certificate and the CA in Secret %s",
				u.gateway, target.address, check.handshakeError, target.secret.Name)
		case !check.secure:
			problem = reconcile.Pending("NotServed", "the cross-cluster listener \"peer\" of Gateway %s has not completed a TLS handshake at %s yet",
				u.gateway, target.address)
		}
	}
	return problem
}
