package identity

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"
)

// ServeJoin answers one connection of tripod-join/1 and closes it. conn is
// what a listener with ServerTLS accepted. It returns what went wrong, for the
// caller to log; the joiner has been told as much as it may know.
func (i *Identity) ServeJoin(conn *tls.Conn) error {
	defer func() { _ = conn.Close() }() // the answer has been read, or nobody listens
	if err := conn.SetDeadline(time.Now().Add(joinTimeout)); err != nil {
		return fmt.Errorf("%w (client address %s)", err, conn.RemoteAddr())
	}
	if err := i.serveJoin(conn); err != nil {
		return fmt.Errorf("%w (client address %s)", err, conn.RemoteAddr())
	}
	return nil
}

// challenge asks the joiner for its proof, and returns what it answers.
func (i *Identity) challenge(conn *tls.Conn) (e exchange, proof joinProof, err error) {
	if err := conn.Handshake(); err != nil {
		return e, proof, fmt.Errorf("the TLS handshake failed: %w", err)
	}
	var hello joinHello
	if err := readMessage(conn, &hello); err != nil {
		return e, proof, fmt.Errorf("cannot read the first message: %w", err)
	}
	nonce, err := newNonce()
	if err != nil {
		return e, proof, err
	}
	challenge := joinChallenge{Member: i.config.Name, Nonce: nonce, Refusal: i.refuse(hello)}
	if err := writeMessage(conn, challenge); err != nil {
		return e, proof, fmt.Errorf("cannot send the challenge: %w", err)
	}
	if challenge.Refusal != "" {
		return e, proof, fmt.Errorf("refused member %q: %s", hello.Member, challenge.Refusal)
	}
	if e, err = newExchange(conn.ConnectionState(), hello, challenge); err != nil {
		return e, proof, err
	}
	if err := readMessage(conn, &proof); err != nil {
		return e, proof, fmt.Errorf("cannot read the authentication response of hub member %q: %w", hello.Member, err)
	}
	return e, proof, nil
}

func (i *Identity) serveJoin(conn *tls.Conn) error {
	exchange, proof, err := i.challenge(conn)
	if err != nil {
		return err
	}
	hello := exchange.hello
	result, err := i.judge(exchange, proof)
	if err != nil {
		return err
	}
	if err := writeMessage(conn, result); err != nil {
		return fmt.Errorf("cannot answer %q: %w", hello.Member, err)
	}
	if result.Refusal != "" {
		return fmt.Errorf("refused member %q: %s", hello.Member, result.Refusal)
	}
	if hello.Purpose == purposeFetch {
		i.config.Logger.Info("sent the hub's CA and keys to a joining hub member", "member", hello.Member, "address", conn.RemoteAddr().String())
	}
	return nil
}

// refuse says why hello is refused before any proof; empty if it is not.
func (i *Identity) refuse(hello joinHello) string {
	switch {
	case len(i.config.Token) < minTokenBytes:
		return fmt.Sprintf("hub member %s has no hub token (shared secret) to authenticate new members. Set hubTokenFile, "+
			"and give every member the same token file", i.config.Name)
	case len(hello.Nonce) != nonceBytes:
		return fmt.Sprintf("the request's nonce has %d bytes instead of %d, which protocol %s requires. Run the same tripod-hub version on both hub members",
			len(hello.Nonce), nonceBytes, ProtocolJoin)
	case hello.Purpose != purposeFetch && hello.Purpose != purposeCompare:
		return fmt.Sprintf("the request type %q is unknown in protocol %s. Run the same tripod-hub version on both hub members", hello.Purpose, ProtocolJoin)
	case hello.Member == i.config.Name:
		return fmt.Sprintf("member name %q is taken by the hub member that received the join request. Give each hub member a unique name", hello.Member)
	case !i.knows(hello.Member):
		return fmt.Sprintf("member %q has not been added to the hub. First run `tripodctl hub add %s` or `tripodctl hub replace`", hello.Member, hello.Member)
	}
	return ""
}

func (i *Identity) knows(name string) bool {
	if known := i.known.Load(); known != nil && (*known)(name) {
		return true
	}
	return slices.ContainsFunc(i.config.Peers, func(p PeerAddress) bool { return p.Name == name })
}

// tooOld says why the program of a member that wants to join is; empty if it is not.
func (i *Identity) tooOld(hello joinHello) string {
	level := i.level.Load()
	if level == nil || hello.Purpose != purposeFetch {
		return ""
	}
	if understands, inForce := max(hello.Understands, 1), (*level)(); understands < inForce {
		return fmt.Sprintf("tripod-hub on member %q is too old. It supports feature level %d, and the hub requires level %d. "+
			"Install the version that the other members run (see tripodctl hub members)", hello.Member, understands, inForce)
	}
	return ""
}

func (i *Identity) wrongToken(hello joinHello) string {
	return fmt.Sprintf("the hub token of member %q differs from that of member %s. Check hubTokenFile, and give every member the same token file. "+
		"If the files already match, look for a proxy that intercepts TLS",
		hello.Member, i.config.Name)
}

// judge answers a proof. Nothing of the server is shown to one who does not
// know the token.
func (i *Identity) judge(e exchange, proof joinProof) (joinResult, error) {
	if !e.verify(i.config.Token, sideJoiner, proof.Proof) {
		return joinResult{Refusal: i.wrongToken(e.hello)}, nil
	}
	if why := i.tooOld(e.hello); why != "" {
		return joinResult{Refusal: why}, nil
	}
	now := i.trust.Load()
	result := joinResult{
		Proof:         e.proof(i.config.Token, sideServer),
		CAFingerprint: now.shower().Fingerprint(),
		Trusted:       now.fingerprints(),
	}
	if e.hello.Purpose == purposeFetch {
		i.encryptionMu.RLock()
		encoded, err := i.bundle.encode(now)
		i.encryptionMu.RUnlock()
		if err != nil {
			return joinResult{}, err
		}
		result.Bundle = &encoded
	}
	return result, nil
}
