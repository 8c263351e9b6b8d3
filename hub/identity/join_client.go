package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// refusal is terminal: asking the same peer again gives the same answer until
// a person has changed a configuration.
type refusal struct{ message string }

func (r *refusal) Error() string { return r.message }

// fetchBundle asks the peers in turn until one gives the bundle, ctx ends, or
// one refuses.
func fetchBundle(ctx context.Context, config Config) (*Bundle, error) {
	for round := 0; ; round++ {
		bundle, err := fetchOnce(ctx, config)
		if err != nil || bundle != nil {
			return bundle, err
		}
		if round%30 == 0 {
			config.Logger.Info("waiting to fetch the hub's CA from another hub member. Check that the member with `bootstrap: true` is running",
				"member", config.Name, "peers", len(config.Peers))
		}
		// Jitter: members that start together do not ask together.
		wait := time.NewTimer(config.JoinRetry/2 + rand.N(config.JoinRetry))
		select {
		case <-ctx.Done():
			wait.Stop()
			return nil, fmt.Errorf("hub member %q could not fetch the hub's CA from any other member (%w). Start the bootstrap member, "+
				"which has `bootstrap: true` in its configuration", config.Name, ctx.Err())
		case <-wait.C:
		}
	}
}

// fetchOnce asks each peer once. Peers that do not answer are passed over; a
// nil bundle with a nil error means that none answered.
func fetchOnce(ctx context.Context, config Config) (*Bundle, error) {
	for _, peer := range config.Peers {
		bundle, err := fetchFrom(ctx, config, peer)
		var refused *refusal
		if errors.As(err, &refused) {
			return nil, fmt.Errorf("cannot join the hub through member %s (%s): %w", peer.Name, peer.Address, err)
		}
		var unreadable *badBundle
		if errors.As(err, &unreadable) {
			return nil, fmt.Errorf("cannot read the CA and keys from hub member %s (%s): %w", peer.Name, peer.Address, err)
		}
		if err != nil {
			config.Logger.Debug("cannot fetch the hub's CA and keys from another hub member", "member", peer.Name, "error", err)
			continue
		}
		config.Logger.Info("fetched the hub's CA and keys from another hub member", "member", peer.Name, "ca", bundle.authorities.shower().Fingerprint())
		return bundle, nil
	}
	return nil, nil
}

// badBundle is what a peer gave and this program cannot read.
type badBundle struct{ cause error }

func (b *badBundle) Error() string { return b.cause.Error() }

// fetchFrom asks one peer for the bundle.
func fetchFrom(ctx context.Context, config Config, peer PeerAddress) (*Bundle, error) {
	result, err := askPeer(ctx, config, peer, purposeFetch)
	if err != nil {
		return nil, err
	}
	if result.Bundle == nil {
		return nil, &badBundle{errors.New("the response was empty. Check that both members run the same version of tripod-hub")}
	}
	bundle, err := result.Bundle.decode()
	if err != nil {
		return nil, &badBundle{err}
	}
	return bundle, nil
}

// askPeer does the joiner's side of tripod-join/1 and believes nothing before
// the peer has proven that it knows the token.
func askPeer(ctx context.Context, config Config, peer PeerAddress, purpose string) (joinResult, error) {
	raw, err := config.Dial("tcp", peer.Address)
	if err != nil {
		return joinResult{}, err
	}
	// The proofs, bound to this connection, stand for the certificate that a
	// member without the CA cannot verify.
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ProtocolJoin},
		ServerName: peer.Name, InsecureSkipVerify: true,
	})
	defer func() { _ = conn.Close() }() // everything wanted has been read
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if err := conn.SetDeadline(time.Now().Add(joinTimeout)); err != nil {
		return joinResult{}, err
	}
	if err := conn.HandshakeContext(ctx); err != nil {
		return joinResult{}, err
	}
	if got := conn.ConnectionState().NegotiatedProtocol; got != ProtocolJoin {
		return joinResult{}, fmt.Errorf("the server at %s does not speak protocol %s (got %q). Check that the address is port 6444 of a hub member",
			peer.Address, ProtocolJoin, got)
	}
	nonce, err := newNonce()
	if err != nil {
		return joinResult{}, err
	}
	return converse(conn, config, peer, joinHello{Purpose: purpose, Member: config.Name, Nonce: nonce, Understands: config.Understands})
}

func converse(conn *tls.Conn, config Config, peer PeerAddress, hello joinHello) (joinResult, error) {
	if err := writeMessage(conn, hello); err != nil {
		return joinResult{}, err
	}
	var challenge joinChallenge
	if err := readMessage(conn, &challenge); err != nil {
		return joinResult{}, err
	}
	if challenge.Refusal != "" {
		return joinResult{}, &refusal{challenge.Refusal}
	}
	if len(challenge.Nonce) != nonceBytes {
		return joinResult{}, errors.New("this member cannot join the hub, because the other hub member's authentication challenge has no valid nonce. " +
			"Check that both run the same tripod-hub version")
	}
	if challenge.Member != peer.Name {
		return joinResult{}, &refusal{fmt.Sprintf("the server at that address is hub member %q, not %q. "+
			"Correct the addresses under \"members\" in the configuration file",
			challenge.Member, peer.Name)}
	}
	exchange, err := newExchange(conn.ConnectionState(), hello, challenge)
	if err != nil {
		return joinResult{}, err
	}
	if err := writeMessage(conn, joinProof{Proof: exchange.proof(config.Token, sideJoiner)}); err != nil {
		return joinResult{}, err
	}
	var result joinResult
	if err := readMessage(conn, &result); err != nil {
		return joinResult{}, err
	}
	if result.Refusal != "" {
		return joinResult{}, &refusal{result.Refusal}
	}
	if !exchange.verify(config.Token, sideServer, result.Proof) {
		return joinResult{}, &refusal{"the server does not know the hub token (the secret in hubTokenFile). " +
			"Check that the address belongs to a hub member, and give every member the same token file"}
	}
	return result, nil
}
